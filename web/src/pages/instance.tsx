import { drainInstance, migrate, restart, start, stop, undrainInstance } from "../actions/action";
import { ActionButton } from "../actions/button";
import { pathOf, url } from "../api/client";
import { hostReturned, serviceChanged } from "../api/live";
import { useResource } from "../api/resource";
import type { Crashes, Exit, Instance, Page, Service } from "../api/types";
import { ExitOutput } from "../components/failures";
import { LastBackup, noteOf, portsText } from "../components/instances";
import { Callout, Card, Empty, Fact, Facts, Loaded, PageHeader } from "../components/layout";
import { Logs } from "../components/logs";
import { ProblemsOf } from "../components/problems";
import { Status, statusOf, toneOf } from "../components/status";
import { UsageCharts } from "../components/usage";
import { Age, HostLink } from "../components/values";
import { exitText } from "../lib/exits";
import { dayAndTime } from "../lib/format";
import { href } from "../lib/route";

/** During a rollout or a move an instance has two generations. The current one stands for it. */
function mainGeneration(instances: Instance[]): Instance | undefined {
  const known = instances.filter(({ condition }) => condition !== "unknown");
  return known.find(({ current }) => current) ?? known.at(-1) ?? instances.at(-1);
}

/** A restart or a move replaces the instance's last exit, so the crash before it comes from its hosts' journals. */
function LastCrash({ of, shown }: { of: Instance; shown?: Exit | null }) {
  const { instance, service, index, host, condition } = of;
  const { data, error } = useResource<Crashes>(url("crashes", { service, index, limit: 1 }), {
    on: (notice) => serviceChanged(service)(notice) || hostReturned(notice),
    everyMs: 30_000, // a busy host may have missed its turn to answer
    spacingMs: 5000,
  });
  const crash = data?.crashes[0];
  if (!data && error) return <Callout tone="warn">The last crash is unavailable. {error}</Callout>;
  if (!crash || shown?.at === crash.exit.at || (condition === "backoff" && crash.host === host)) return null;
  const formerHost = crash.host === host ? undefined : crash.host;
  const place = formerHost && <> on <HostLink host={formerHost} /></>;
  return (
    <Card title="Last crash" note={<>{exitText(crash.exit)}{place}, <Age of={crash.exit.at} suffix=" ago" /></>}>
      {data.unread_hosts.length > 0 && (
        <Callout tone="warn">A later crash may be on {data.unread_hosts.join(", ")}, which cannot be read now.</Callout>
      )}
      <ExitOutput instance={instance} exit={crash.exit} name="Lines before the crash" formerHost={formerHost} />
    </Card>
  );
}

function LastOutput({ instance }: { instance: Instance }) {
  const { service, index, host, generation } = instance;
  const status = useResource<Page<"instances", Instance>>(url("status", { service, index, host }), {
    on: serviceChanged(service),
    spacingMs: 2000,
  });
  const exit = status.data?.instances.find((one) => one.generation === generation)?.last_exit;
  const tone = toneOf(instance.condition);
  return (
    <>
      {!exit && status.error && <Callout tone="warn">The last output is unavailable. {status.error}</Callout>}
      {exit && (
        <Card title="Last output" tone={tone === "bad" || tone === "warn" ? tone : undefined}
          note={<>{exitText(exit)}, <Age of={exit.at} suffix=" ago" /></>}>
          <ExitOutput instance={instance.instance} exit={exit} name="Lines before the exit" />
        </Card>
      )}
      {(status.data ?? status.error) && <LastCrash of={instance} shown={exit} />}
    </>
  );
}

function InstanceDetails({ instance }: { instance: Instance }) {
  const { service, index, host, condition, job } = instance;
  const note = noteOf(instance);
  const reported = condition !== "unknown" && condition !== "missing";
  return (
    <>
      {condition === "unknown" && (
        <Callout tone="warn"><strong>This data is stale.</strong> It is the last report from {host}.</Callout>
      )}
      <ProblemsOf service={service} index={index} host={host} />
      {/* The problem of a failed or unhealthy instance repeats its note. */}
      {note && condition !== "failed" && condition !== "unhealthy" && (
        <Callout tone={condition === "ready" ? "info" : toneOf(condition)}>{note}</Callout>
      )}
      <Facts>
        <Fact name="Host"><HostLink host={host} /> <span class="muted">{instance.address}</span></Fact>
        {instance.role && <Fact name="Role">{instance.role}</Fact>}
        <Fact name="Version">{instance.version} <span class="muted">generation {instance.generation}</span></Fact>
        <Fact name="Ports">{portsText(instance)}</Fact>
        <Fact name="PID">{instance.pid}</Fact>
        <Fact name="Restarts">{String(instance.restarts)}</Fact>
        {reported && <Fact name="In this state for"><Age of={instance.since} /></Fact>}
        {job && <Fact name="Next run">{job.next_run && dayAndTime(job.next_run)}</Fact>}
        {job?.last_run && (
          <Fact name="Last run">{job.last_run.result}, <Age of={job.last_run.started} suffix=" ago" /></Fact>
        )}
        {instance.backup && <Fact name="Last backup"><LastBackup backup={instance.backup} /></Fact>}
        {instance.status_text && <Fact name="Status text">{instance.status_text}</Fact>}
      </Facts>
      {reported ? <LastOutput instance={instance} /> : <LastCrash of={instance} />}
      {reported && <UsageCharts key={`usage ${host}`} service={service} index={index} host={host} />}
      {condition !== "missing" && <Logs service={service} index={index} placement={host} />}
    </>
  );
}

function DrainButton({ instance: { service, index, condition, drained } }: { instance: Instance }) {
  const { data } = useResource<Service>(pathOf("services", service), { on: serviceChanged(service) });
  if (drained) return <ActionButton action={undrainInstance(service, index)} />;
  if (!data?.allows?.includes("drain") || condition === "stopped" || condition === "missing") return null;
  return <ActionButton action={drainInstance(service, index)} />;
}

export function InstancePage({ service, index }: { service: string; index: number }) {
  const page = useResource<Page<"instances", Instance>>(
    url("instances", { service, index }), { on: serviceChanged(service) });
  const instance = page.data && mainGeneration(page.data.instances);
  const parents = [{ name: "Services", href: href() }, { name: service, href: href("services", service) }];
  return (
    <>
      <PageHeader title={`${service}/${index}`} parents={parents}
        badges={instance && <Status of={statusOf(instance)} pill />}>
        {instance && <DrainButton instance={instance} />}
        {instance && <ActionButton action={migrate(service, index)} />}
        {instance && instance.condition !== "stopped" && <ActionButton action={stop(service, index)} />}
        {instance && (
          <ActionButton action={(instance.condition === "stopped" ? start : restart)(service, index)} look="primary" />
        )}
      </PageHeader>
      <Loaded from={page}>
        {() => (instance ? <InstanceDetails instance={instance} /> : <Empty>This instance does not exist.</Empty>)}
      </Loaded>
    </>
  );
}
