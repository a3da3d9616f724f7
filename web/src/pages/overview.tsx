import { pauseFailover, resumeFailover } from "../actions/action";
import { ActionButton } from "../actions/button";
import { url } from "../api/client";
import { operationEnded } from "../api/live";
import { useResource } from "../api/resource";
import type { Counts, Master, Overview, Timeline, TimelineEntry } from "../api/types";
import { EventFeed } from "../components/events";
import { Icon } from "../components/icon";
import { Card, Empty, PageHeader } from "../components/layout";
import { ProblemList } from "../components/problems";
import { SilenceList } from "../components/silences";
import { type StatusName, statusLabel, toneOf } from "../components/status";
import { TeamQuotas } from "../components/teams";
import { integer } from "../lib/format";
import { href } from "../lib/route";
import { ServiceGrid } from "./service_grid";

const PAST_PROBLEMS_SHOWN = 6;

/** A crash loop would otherwise fill the list. */
function newestPerSubject(entries: TimelineEntry[]): TimelineEntry[] {
  const bySubject = Map.groupBy(entries, ({ service, index, host }) => `${service}/${index ?? ""}@${host}`);
  return [...bySubject.values()].flatMap((group) => group.slice(0, 1));
}

/** A deploy that was rolled back is only in the history, which the overview's answer does not read. */
function PastProblems({ events }: { events: TimelineEntry[] }) {
  const { data } = useResource<Timeline>(url("timeline", { q: "deploy", limit: 50 }), {
    on: operationEnded,
    everyMs: 30_000,
    spacingMs: 3000,
  });
  const deploys = newestPerSubject(data?.entries.filter(({ kind }) => kind === "deploy") ?? []);
  const entries = [...newestPerSubject(events), ...deploys.filter(({ severity }) => severity !== "info")]
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
  return (
    <Card title="Past problems" tools={<a href={href("timeline")}>Timeline</a>}>
      {entries.length
        ? <EventFeed entries={entries.slice(0, PAST_PROBLEMS_SHOWN)} past />
        : <Empty>No recent problems.</Empty>}
    </Card>
  );
}

interface TotalProps {
  name: string;
  counts: Counts<StatusName | "total">;
  /** The first one is the good state. */
  states: [StatusName, ...StatusName[]];
}

function Total({ name, counts, states }: TotalProps) {
  const [good, ...others] = states;
  const count = (state: StatusName) => counts[state] ?? 0;
  const exceptions = others.filter(count)
    .map((state) => `${integer(count(state))}\u00a0${statusLabel(state).toLowerCase()}`);
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        <span class="figure">{integer(count(good))}</span>
        <span class="muted"> of {integer(counts.total ?? 0)} {good}</span>
        <span class="track">
          {states.filter(count).map((state) => (
            <span key={state} class={toneOf(state)} style={{ flexGrow: count(state) }} />
          ))}
        </span>
        <span class="detail muted">{exceptions.join(", ")}</span>
      </dd>
    </div>
  );
}

function FailoverState({ master, hosts = 0 }: { master: Master; hosts: number | undefined }) {
  const usual = hosts === 1 ? "One host" : "Ready";
  const held = master.failover_paused_by ? "Paused" : master.brake && "Braked";
  return (
    <div>
      <dt>Failover</dt>
      <dd>
        <span class="spread">
          <span class="figure">{held || (master.leader && master.quorum ? usual : "Unavailable")}</span>
          <ActionButton action={held ? resumeFailover() : pauseFailover()} look="small"
            name={held ? "Resume failover" : "Pause failover"} />
        </span>
        <span class="detail muted">{master.leader ? `Leader: ${master.leader}` : "No leader"}</span>
      </dd>
    </div>
  );
}

export function OverviewPage({ overview }: { overview: Overview }) {
  const { master, problems, problem_count: count, past_problems: past } = overview;
  const calm = master.loaded
    ? <span class="status pill good"><Icon name="good" />No current problems</span>
    : <span class="status pill busy"><Icon name="busy" />Reading the cluster</span>;
  return (
    <>
      <PageHeader title="Overview" badges={count === 0 && calm} />
      <ProblemList problems={problems} total={count} />
      <dl class="card totals">
        <Total name="Services" counts={overview.services}
          states={["healthy", "down", "degraded", "deploying", "stopped", "undeployed"]} />
        <Total name="Instances" counts={overview.instances}
          states={[
            "ready", "failed", "missing", "unhealthy", "backoff", "starting", "stopping", "unknown", "stopped",
          ]} />
        <Total name="Hosts" counts={overview.hosts}
          states={["up", "down", "suspect", "shim-down", "sshd-down", "cut-off", "connecting"]} />
        <FailoverState master={master} hosts={overview.hosts.total} />
      </dl>
      <SilenceList />
      <ServiceGrid hostCount={overview.hosts.total ?? 0} />
      {overview.teams && <TeamQuotas teams={overview.teams} />}
      <PastProblems events={past} />
    </>
  );
}
