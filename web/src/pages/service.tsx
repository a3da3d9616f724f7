import {
  deploy, deployOf, dialog, interruptAndRollBack, resetScale, restart, rollBack, scale, start, stop,
} from "../actions/action";
import { ActionButton } from "../actions/button";
import { pathOf, url } from "../api/client";
import { operationEnded, serviceChanged } from "../api/live";
import { useReleases } from "../api/releases";
import { type Refresh, type Resource, useResource } from "../api/resource";
import type { GitCommit, History, HistoryEntry, Service } from "../api/types";
import { RecentEvents } from "../components/events";
import { ChangeOutput } from "../components/failures";
import { InstanceTable } from "../components/instances";
import { Callout, Card, Empty, Fact, Facts, Loaded, PageHeader } from "../components/layout";
import { ProblemsOf } from "../components/problems";
import { RouteTable } from "../components/routes";
import { SettingsCard } from "../components/settings";
import { Status } from "../components/status";
import { TrafficCharts } from "../components/traffic";
import { Age, ServiceLinks, Tags } from "../components/values";
import { integer, label, plural } from "../lib/format";
import { href } from "../lib/route";

const VERSIONS_SHOWN = 8;
const WITHOUT_VERSION = ["signal", "scale", "drain", "undrain", "stop", "start", "restart", "migrate", "rebalance"];
/** The detail of a deploy starts so if no instance has failed. */
const WAITING_CANARY = "stopped after the canary";

/** For answers that come from the registry or the hosts, which are too expensive to read after every change. */
function slowRefresh(service: string): Refresh {
  return {
    on: (notice) => operationEnded(notice) || serviceChanged(service)(notice),
    everyMs: 30_000,
    spacingMs: 5000,
  };
}

function Rollout({ from, rollout: { to, by, done, total } }: { from: string; rollout: Service["rollout"] & object }) {
  return (
    <Card title="Rollout" tone="busy" note={`${from && `${from} → `}${to}${by && `, by ${by}`}`}>
      <label class="rollout">
        <progress value={done} max={total} />
        {integer(done)} of {plural(total, "instance")}
      </label>
    </Card>
  );
}

function Scaled({ service: { service, scale: scaled, allows } }: { service: Service }) {
  if (!scaled) return null;
  return (
    <Callout tone="info">
      <span>
        <strong>Scaled to {plural(scaled.count, "instance")}</strong> by {scaled.by}.
        The manifest has {integer(scaled.manifest_count)}.
      </span>
      {allows?.includes("scale") && (
        <span class="reset"><ActionButton action={resetScale(service)} look="small" /></span>
      )}
    </Callout>
  );
}

function changeTitle({ action, service, to }: HistoryEntry): string {
  return `${label(action)} of ${service} ${to}`.trim();
}

/** Stays until the next change of the service. */
function FailedDeploy({ history }: { history?: History }) {
  const last = history?.entries.at(-1);
  if (last?.action !== "deploy" || last.outcome === "done" || last.outcome === "interrupted") return null;
  if (last.detail.startsWith(WAITING_CANARY)) return null;
  return (
    <Card title={`The last deploy ${last.outcome === "partial" ? "is incomplete" : "failed"}`} tone="warn"
      note={<>{last.to} {last.outcome === "rolled-back" && "was rolled back "}<Age of={last.ended} suffix=" ago" /></>}>
      <div class="card-body"><ChangeOutput key={last.number} change={last} /></div>
    </Card>
  );
}

function commitText({ id, uncommitted, subject }: GitCommit): string {
  return id.slice(0, 8) + (uncommitted ? " with uncommitted changes" : "") + (subject ? ` (${subject})` : "");
}

function CommitLine({ name, commit }: { name: string; commit: GitCommit }) {
  return <div class="one-line" title={`${commit.id} ${commit.subject ?? ""}`}>{name}: {commitText(commit)}</div>;
}

/** What an action did, if no version says that: "SIGQUIT to api/0", or its command. */
function deedOf({ action, outcome, detail, command }: HistoryEntry): string {
  if (!WITHOUT_VERSION.includes(action)) return "";
  const fromVerb = command.slice(`${command} `.indexOf(` ${action} `) + 1);
  return (outcome === "done" && detail) || fromVerb;
}

function HistoryRow({ entry }: { entry: HistoryEntry }) {
  const { from, to } = entry;
  const deed = deedOf(entry);
  return (
    <tr>
      <th scope="row">{label(entry.action)}</th>
      <td class="difference">
        {deed || (from && to && from !== to ? `${from} → ${to}` : to || from)}
        {entry.settings?.map((name) => <div key={name} class="muted">{name}</div>)}
      </td>
      <td><Status of={entry.outcome} /></td>
      <td class="optional fill muted">
        {entry.who}
        {entry.source_commit && <CommitLine name="Source" commit={entry.source_commit} />}
        {entry.inventory_commit && <CommitLine name="Inventory" commit={entry.inventory_commit} />}
        {entry.detail && entry.detail !== deed && <div>{entry.detail}</div>}
      </td>
      <td class="number muted"><Age of={entry.began} suffix=" ago" /></td>
      <td class="row-action">
        {entry.outcome !== "done" && (
          <button class="small" aria-label={`Output of change ${entry.number}`} aria-haspopup="dialog"
            onClick={() => dialog.set({ change: entry, title: changeTitle(entry) })}>
            Output
          </button>
        )}
      </td>
    </tr>
  );
}

function HistoryCard({ history }: { history: Resource<History> }) {
  return (
    <Card title="History">
      <Loaded from={history}>
        {({ entries, intact }) => entries.length === 0 ? <Empty>No changes yet.</Empty> : (
          <div class="scroll" tabIndex={0} role="group" aria-label="Changes">
            {!intact && <Callout tone="bad">The history was altered. Run <code>clusterctl history</code>.</Callout>}
            <table>
              <thead>
                <tr>
                  <th>Action</th>
                  <th>Change</th>
                  <th>Outcome</th>
                  <th class="optional">By</th>
                  <th class="number">When</th>
                  <td />
                </tr>
              </thead>
              <tbody>{entries.toReversed().map((entry) => <HistoryRow key={entry.number} entry={entry} />)}</tbody>
            </table>
          </div>
        )}
      </Loaded>
    </Card>
  );
}

function Versions({ service: { service, application, versions, version: deployed } }: { service: Service }) {
  const whole = application ?? service;
  const releases = useReleases(whole, slowRefresh(service));
  return (
    <Card title="Versions" note="Newest first">
      <Loaded from={releases}>
        {(data) => data.length === 0 ? <Empty>No releases.</Empty> : (
          <ul class="releases">
            {data.filter(({ version }, rank) => rank < VERSIONS_SHOWN || versions[version]).map((release) => {
              const { version, good, added, commit, setback } = release;
              const running = versions[version];
              return (
                <li key={version}>
                  <div class="release">
                    <span class="name" title={release.digest}>{version}</span>
                    <span class="muted">
                      {setback && <Status of={setback} />}
                      {running ? plural(running, "instance") : good && !setback && "Known good"}
                      {commit && <span title={commit.id}>{commitText(commit)}</span>}
                    </span>
                  </div>
                  {added && <span class="age"><Age of={added} suffix=" ago" /></span>}
                  {version === deployed
                    ? <Tags of={["Deployed"]} />
                    : <ActionButton action={deploy(whole, version)} look="small" name={`Deploy ${version}`} />}
                </li>
              );
            })}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}

function ServiceActions({ of }: { of: Service }) {
  const { service, application, health, conditions, allows, placed } = of;
  const goBack = allows?.includes("interrupt") ? interruptAndRollBack : rollBack;
  const deployed = health !== "undeployed";
  const running = deployed && health !== "stopped";
  return (
    <>
      {Boolean(conditions.stopped ?? conditions.failed) && <ActionButton action={start(service)} />}
      {running && <ActionButton action={stop(service)} />}
      {running && <ActionButton action={restart(service)} />}
      {allows?.includes("scale") && <ActionButton action={scale(service, placed)} />}
      {deployed && <ActionButton action={goBack(application ?? service)} />}
      <ActionButton action={deployOf(of)} look="primary" />
    </>
  );
}

export function ServicePage({ name }: { name: string }) {
  const resource = useResource<Service>(pathOf("services", name), { on: serviceChanged(name) });
  const history = useResource<History>(url("history", { service: name, limit: 12 }), slowRefresh(name));
  const { data } = resource;
  return (
    <>
      <PageHeader title={name} parents={[{ name: "Services", href: href() }]}
        badges={data && <Status of={data.health} pill />}>
        <a class="button" href={href("services", name, "logs")}>Logs</a>
        {data && <ServiceActions of={data} />}
      </PageHeader>
      <Loaded from={resource}>
        {(service) => (
          <>
            <ProblemsOf service={name} />
            {service.rollout?.running && <Rollout from={service.version} rollout={service.rollout} />}
            <Scaled service={service} />
            <FailedDeploy history={history.data} />
            <Facts>
              <Fact name={service.serving === null ? "Ready" : "Serving"}>
                {integer(service.serving ?? service.ready)} of {integer(service.placed)}
              </Fact>
              {service.application && <Fact name="Application">{service.application}</Fact>}
              <Fact name="Version">{service.version}</Fact>
              <Fact name="Last known good">{service.last_good}</Fact>
              <Fact name="Hosts">{integer(service.host_count)}</Fact>
              <Fact name="Depends on">
                {service.depends_on.length > 0 && <ServiceLinks services={service.depends_on} />}
              </Fact>
              <Fact name="Needed by">
                {service.dependants.length > 0 && <ServiceLinks services={service.dependants} />}
              </Fact>
            </Facts>
            <div class="columns">
              <div class="stack">
                <TrafficCharts service={name} routes={service.routes} />
                <RouteTable routes={service.routes} />
                <InstanceTable service={name} />
                <HistoryCard history={history} />
                {service.health !== "undeployed" && <SettingsCard service={name} />}
              </div>
              <div class="stack">
                <Versions service={service} />
                <RecentEvents service={name} />
              </div>
            </div>
          </>
        )}
      </Loaded>
    </>
  );
}
