// The instances of a service or of a host.
import { url } from "../api/client";
import { anyChange } from "../api/live";
import { useResource } from "../api/resource";
import type { Instance, LatestUsage, Page } from "../api/types";
import { bytes, integer, ownNote, percent } from "../lib/format";
import { useOffset } from "../lib/route";
import { Pager } from "./controls";
import { Card, Empty, Loaded } from "./layout";
import { LastProof } from "./proof";
import { Status, statusOf } from "./status";
import { Age, HostLink, LastOutputLink, SubjectLink } from "./values";

const PAGE_SIZE = 50;
const USAGE_REFRESH = { everyMs: 10_000 }; // new samples are not announced

export function portsText({ ports }: Instance): string {
  return Object.entries(ports).map(([name, port]) => `${name} ${port}`).join(", ");
}

/** An instance that is ready and gets no clients always has a reason. */
export function noteOf(instance: Instance): string {
  const note = ownNote(instance);
  if (note || statusOf(instance) !== "not-serving") return note;
  const check = instance.failing_check;
  return check ? `fails its readiness check: ${check.answer}` : "is not published, so clients are not sent to it";
}

export function LastBackup({ backup: { last, failure, ...proofs } }: { backup: Instance["backup"] & object }) {
  return (
    <>
      {last ? <><Age of={last.at} suffix=" ago" />, {last.bytes > 0 ? bytes(last.bytes) : "empty"}</> : "none"}
      {failure && <> <Status of="failed" /></>}
      {last && <LastProof of={proofs} />}
    </>
  );
}

interface RowProps {
  instance: Instance;
  usage?: LatestUsage;
  showHost: boolean;
  showBackup: boolean;
}

function InstanceRow({ instance, usage, showHost, showBackup }: RowProps) {
  const { service, index, condition } = instance;
  // A sample covers all generations on the host, so only one row shows it.
  const { cpu = null, memory = null } = instance.current && instance.pid !== null ? usage ?? {} : {};
  return (
    <tr>
      <th scope="row"><SubjectLink of={instance} /></th>
      <td>
        <Status of={statusOf(instance)} />{instance.role && <span class="muted"> {instance.role}</span>}
        {["failed", "backoff", "unhealthy"].includes(condition) && (
          <div class="optional"><LastOutputLink service={service} index={index} /></div>
        )}
      </td>
      {showHost && <td><HostLink host={instance.host} /></td>}
      <td>{instance.version}</td>
      <td class="number">{cpu !== null && percent(cpu)}</td>
      <td class="optional number">{memory !== null && bytes(memory)}</td>
      {showBackup && (
        <td>{instance.backup && instance.role !== "standby" && <LastBackup backup={instance.backup} />}</td>
      )}
      <td class="optional muted">{portsText(instance)}</td>
      <td class="optional number">{instance.restarts}</td>
      <td class="optional number">{condition !== "unknown" && <Age of={instance.since} />}</td>
      <td class="optional fill muted">
        {[noteOf(instance), instance.status_text].filter(Boolean).join(" · ")}
      </td>
    </tr>
  );
}

export function InstanceTable(filter: { service?: string; host?: string }) {
  const [offset, setOffset] = useOffset();
  const rows = { ...filter, offset, limit: PAGE_SIZE };
  const instances = useResource<Page<"instances", Instance>>(url("instances", rows), { on: anyChange });
  const usage = useResource<Page<"instances", LatestUsage>>(url("usage/latest", rows), USAGE_REFRESH);
  const usageOf = ({ instance, host }: Instance) =>
    usage.error ? undefined : usage.data?.instances.find((one) => one.instance === instance && one.host === host);
  const showHost = !filter.host;
  const showBackup = instances.data?.instances.some((one) => one.backup) ?? false;
  return (
    <Card title="Instances" note={instances.data && integer(instances.data.total)}>
      <Loaded from={instances}>
        {(page) => page.total === 0 ? <Empty>No instances.</Empty> : (
          <>
            <div class="scroll">
              <table>
                <thead>
                  <tr>
                    <th>Instance</th>
                    <th>State</th>
                    {showHost && <th>Host</th>}
                    <th>Version</th>
                    <th class="number" title="100% is one CPU">CPU</th>
                    <th class="optional number">Memory</th>
                    {showBackup && <th>Last backup</th>}
                    <th class="optional">Ports</th>
                    <th class="optional number">Restarts</th>
                    <th class="optional number">In state</th>
                    <th class="optional">Note</th>
                  </tr>
                </thead>
                <tbody>
                  {page.instances.map((one) => (
                    <InstanceRow key={`${one.instance} ${one.host} ${one.generation}`} instance={one}
                      usage={usageOf(one)} showHost={showHost} showBackup={showBackup} />
                  ))}
                </tbody>
              </table>
            </div>
            <Pager page={page} size={PAGE_SIZE} onOffset={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
