import { drain, moveBack, undrain } from "../actions/action";
import { ActionButton } from "../actions/button";
import { RebalanceButton } from "../actions/rebalance";
import { pathOf, url } from "../api/client";
import { anyChange } from "../api/live";
import { useResource } from "../api/resource";
import type { Host, HostLoss, Page, ZoneLoss } from "../api/types";
import { Pager, Search } from "../components/controls";
import { RecentEvents } from "../components/events";
import { InstanceTable } from "../components/instances";
import { Callout, Card, Empty, Fact, Facts, Loaded, PageHeader } from "../components/layout";
import { Logs } from "../components/logs";
import { HostLossAnswer, ZoneLossAnswer } from "../components/losses";
import { ProblemsOf } from "../components/problems";
import { Status } from "../components/status";
import { UsageCharts } from "../components/usage";
import { Age, Meter, Tags } from "../components/values";
import { bytes, integer } from "../lib/format";
import { href, useOffset, useParameter } from "../lib/route";

const PAGE_SIZE = 50;
const REFRESH = { on: anyChange, everyMs: 10_000 }; // new samples are not announced

function roles(host: Host): string[] {
  return [
    ...(host.drained ? ["Drained"] : []),
    ...(host.master ? [host.leader ? "Leading master" : "Master"] : []),
    ...(host.registry_member ? ["Registry member"] : []),
  ];
}

function labels(host: Host): string[] {
  return Object.entries(host.labels).map(([key, value]) => `${key}=${value}`);
}

function amount(used: number, total: number): string {
  return total ? `${bytes(used)} of ${bytes(total)}` : "";
}

function withUnlimited(reserved: string, unlimited: number): string {
  return unlimited > 0 ? `${reserved}, and ${integer(unlimited)} without a limit` : reserved;
}

function reservedMemory(host: Host): string {
  const reserved = amount(host.memory_reserved, host.memory_total) || bytes(host.memory_reserved);
  return withUnlimited(reserved, host.without_memory_limit);
}

function reservedCpus(host: Host): string {
  return withUnlimited(`${host.cpus_reserved}${host.cpus > 0 ? ` of ${host.cpus}` : ""}`, host.without_cpu_limit);
}

function HostRow({ host }: { host: Host }) {
  const measured = host.state === "up" && host.memory_total > 0;
  const meter = (used: number, total: number) =>
    measured && total > 0 && <Meter share={used / total} title={amount(used, total)} />;
  return (
    <tr>
      <th scope="row"><a class="name" href={href("hosts", host.host)}>{host.host}</a></th>
      <td><Status of={host.state} /></td>
      <td class="optional muted">{host.address}</td>
      <td class="number">{host.ready}<span class="muted">/{host.instances}</span></td>
      <td>{measured && <Meter share={host.cpu} />}</td>
      <td class="optional">
        {host.cpus > 0 && <Meter share={host.cpus_reserved / host.cpus} title={reservedCpus(host)} />}
      </td>
      <td class="optional">{meter(host.memory_used, host.memory_total)}</td>
      <td class="optional">
        {host.memory_total > 0 &&
          <Meter share={host.memory_reserved / host.memory_total} title={reservedMemory(host)} />}
      </td>
      <td class="optional">{meter(host.disk_used, host.disk_total)}</td>
      <td class="optional fill"><Tags of={[...roles(host), ...labels(host)]} /></td>
    </tr>
  );
}

export function HostsPage() {
  const [q, setQ] = useParameter("q");
  const [offset, setOffset] = useOffset();
  const hosts = useResource<Page<"hosts", Host> & { host_loss: HostLoss | null; zone_loss: ZoneLoss[] | null }>(
    url("hosts", { q, offset, limit: PAGE_SIZE }), REFRESH);
  return (
    <>
      <PageHeader title="Hosts"><RebalanceButton /></PageHeader>
      {hosts.data?.host_loss && <HostLossAnswer loss={hosts.data.host_loss} />}
      {hosts.data?.zone_loss && <ZoneLossAnswer zones={hosts.data.zone_loss} />}
      <Card title={q ? "Matching hosts" : "All hosts"} note={hosts.data && integer(hosts.data.total)}
        tools={<Search label="Search hosts" value={q} onInput={setQ} />}>
        <Loaded from={hosts}>
          {(page) => page.total === 0 ? <Empty>No host matches.</Empty> : (
            <>
              <div class="scroll">
                <table>
                  <thead>
                    <tr>
                      <th>Host</th>
                      <th>State</th>
                      <th class="optional">Address</th>
                      <th class="number">Ready</th>
                      <th>CPU</th>
                      <th class="optional">CPU reserved</th>
                      <th class="optional">Memory</th>
                      <th class="optional">Memory reserved</th>
                      <th class="optional">Disk</th>
                      <th class="optional">Roles and labels</th>
                    </tr>
                  </thead>
                  <tbody>{page.hosts.map((host) => <HostRow key={host.host} host={host} />)}</tbody>
                </table>
              </div>
              <Pager page={page} size={PAGE_SIZE} onOffset={setOffset} />
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

function HostDetails({ host }: { host: Host }) {
  const name = host.host;
  return (
    <>
      {host.state !== "up" && (
        <Callout tone="warn"><strong>This data is stale.</strong> It is the host's last report.</Callout>
      )}
      <ProblemsOf host={name} />
      <Facts>
        <Fact name="Address">{host.address}</Fact>
        <Fact name="In this state for"><Age of={host.since} /></Fact>
        <Fact name="Memory">{amount(host.memory_used, host.memory_total)}</Fact>
        <Fact name="Memory reserved">{reservedMemory(host)}</Fact>
        <Fact name="CPUs reserved">{reservedCpus(host)}</Fact>
        <Fact name="Disk">{amount(host.disk_used, host.disk_total)}</Fact>
        <Fact name="Shim">{host.shim_version}</Fact>
        <Fact name="Groups and labels">
          {host.groups.length + labels(host).length > 0 && <Tags of={[...host.groups, ...labels(host)]} />}
        </Fact>
      </Facts>
      <InstanceTable host={name} />
      {host.state === "up" && <UsageCharts host={name} />}
      <div class="columns">
        {host.instances > 0 && <Logs host={name} instances={host.instances} placement={String(host.instances)} />}
        <RecentEvents host={name} />
      </div>
    </>
  );
}

export function HostPage({ name }: { name: string }) {
  const resource = useResource<Host>(pathOf("hosts", name), REFRESH);
  const { data } = resource;
  return (
    <>
      <PageHeader title={name} parents={[{ name: "Hosts", href: href("hosts") }]}
        badges={data && <><Status of={data.state} pill /><Tags of={roles(data)} /></>}>
        {data?.state === "up" && !data.drained && <ActionButton action={moveBack(name)} />}
        {data && <ActionButton action={data.drained ? undrain(name) : drain(name)} />}
      </PageHeader>
      <Loaded from={resource}>{(host) => <HostDetails host={host} />}</Loaded>
    </>
  );
}
