// The overview's table of services. A small cluster gets one column per host.
import { Fragment } from "preact";
import { deploy, rollBack } from "../actions/action";
import { ActionButton } from "../actions/button";
import { url } from "../api/client";
import { anyChange } from "../api/live";
import { useResource } from "../api/resource";
import type { Cell, Condition, Host, Page, Service } from "../api/types";
import { Pager, Search } from "../components/controls";
import { Card, Empty, Loaded } from "../components/layout";
import { Mark, Status, statusLabel, toneOf } from "../components/status";
import { integer, plural } from "../lib/format";
import { href, useOffset, useParameter } from "../lib/route";
import { Store, useStore } from "../lib/store";

const PAGE_SIZE = 40;
const MAX_HOST_COLUMNS = 12;
const MAX_CELLS = 18;
const MAX_CELLS_ON_PHONE = 4;
const LEGEND: [Condition, string][] = [
  ["ready", "Ready"], ["starting", "Starting or stopping"], ["unhealthy", "Unhealthy or restarting"],
  ["failed", "Failed or missing"], ["stopped", "Stopped"], ["unknown", "Unknown"],
];

const phoneWidth = matchMedia("(width < 720px)");
const onPhone = new Store(phoneWidth.matches);
phoneWidth.addEventListener("change", () => onPhone.set(phoneWidth.matches));

function Cells({ service, cells }: { service: string; cells: Cell[] }) {
  return (
    <span class="cells">
      {cells.map(({ index, host, condition }) => {
        const name = `${service}/${index} on ${host}: ${statusLabel(condition)}`;
        // Thousands of tab stops would trap a keyboard user, who reaches instances on the service's page.
        return (
          <a key={`${index} ${host}`} class={`cell ${toneOf(condition)}`} href={href("services", service, index)}
            tabIndex={-1} title={name} aria-label={name} />
        );
      })}
    </span>
  );
}

function ServiceRow({ service, columns }: { service: Service; columns: Host[] }) {
  const { service: name, cells, rollout } = service;
  const omitted = Object.values(service.conditions).reduce((sum, count) => sum + count, 0) - cells.length;
  return (
    <tr class={service.application ? "process" : undefined}>
      <th scope="row"><a class="name" href={href("services", name)}>{name}</a></th>
      <td><Status of={service.health} /></td>
      <td class="number">{service.ready}<span class="muted">/{service.desired}</span></td>
      <td class="optional">{service.version}{rollout && ` → ${rollout.to}`}</td>
      {columns.map(({ host }) => (
        <td key={host} class="host-column">
          <Cells service={name} cells={cells.filter((cell) => cell.host === host)} />
        </td>
      ))}
      {columns.length === 0 && (
        <td class="fill">
          <Cells service={name} cells={cells} />
          {omitted > 0 && <span class="muted">+{integer(omitted)}</span>}
        </td>
      )}
      {columns.length === 0 && <td class="optional number">{integer(service.host_count)}</td>}
    </tr>
  );
}

/** The processes of an application change their version together. */
function ApplicationRow({ name, width }: { name: string; width: number }) {
  return (
    <tr class="application">
      <th scope="row"><span class="name">{name}</span></th>
      <td colSpan={width - 1}>
        <ActionButton action={deploy(name)} look="small" name={`Deploy ${name}`} />{" "}
        <ActionButton action={rollBack(name)} look="small" name={`Roll back ${name}`} />
      </td>
    </tr>
  );
}

/** An application takes the place of its first process. */
function ServiceRows({ services, columns }: { services: Service[]; columns: Host[] }) {
  const groupOf = (one: Service) => one.application ?? one.service;
  return [...new Set(services.map(groupOf))].map((name) => {
    const members = services.filter((one) => groupOf(one) === name);
    return (
      <Fragment key={name}>
        {members.some((one) => one.application) && <ApplicationRow name={name} width={4 + (columns.length || 2)} />}
        {members.map((one) => <ServiceRow key={one.service} service={one} columns={columns} />)}
      </Fragment>
    );
  });
}

function HostHeading({ host: { host, state, drained } }: { host: Host }) {
  return (
    <th class="host-column">
      {state !== "up" && <Mark tone={toneOf(state)} name={statusLabel(state)} />}
      {drained && <Mark tone="idle" name="Drained" />}
      <a href={href("hosts", host)}>{host}</a>
    </th>
  );
}

export function ServiceGrid({ hostCount }: { hostCount: number }) {
  const [q, setQ] = useParameter("q");
  const [offset, setOffset] = useOffset();
  const phone = useStore(onPhone);
  const byHost = hostCount <= MAX_HOST_COLUMNS && !phone;
  const cells = byHost ? 1000 : phone ? MAX_CELLS_ON_PHONE : MAX_CELLS;
  const services = useResource<Page<"services", Service>>(
    url("services", { q, offset, limit: PAGE_SIZE, cells }), { on: anyChange });
  const hosts = useResource<Page<"hosts", Host>>(byHost ? "hosts" : null, { on: anyChange });
  const columns = (byHost && hosts.data ? hosts.data.hosts : [])
    .toSorted((left, right) => left.host.localeCompare(right.host, "en", { numeric: true }));
  const nothing = q ? "No service, version or host matches." : "No services yet. Add a manifest and deploy it.";
  return (
    <Card title="Services" note={services.data && `${integer(services.data.total)} on ${plural(hostCount, "host")}`}
      tools={<Search label="Search services and hosts" value={q} onInput={setQ} />}>
      <Loaded from={services}>
        {(page) => page.total === 0 ? <Empty>{nothing}</Empty> : (
          <>
            <div class="scroll">
              <table class="service-grid">
                <thead>
                  <tr>
                    <th>Service</th>
                    <th>Health</th>
                    <th class="number">Ready</th>
                    <th class="optional">Version</th>
                    {columns.map((host) => <HostHeading key={host.host} host={host} />)}
                    {columns.length === 0 && <th>Instances</th>}
                    {columns.length === 0 && <th class="optional number">Hosts</th>}
                  </tr>
                </thead>
                <tbody>
                  <ServiceRows services={page.services} columns={columns} />
                </tbody>
              </table>
            </div>
            <Pager page={page} size={PAGE_SIZE} onOffset={setOffset} />
            <ul class="card-footer legend" aria-label="Legend">
              {LEGEND.map(([condition, text]) => (
                <li key={text}><span class={`cell ${toneOf(condition)}`} />{text}</li>
              ))}
            </ul>
          </>
        )}
      </Loaded>
    </Card>
  );
}
