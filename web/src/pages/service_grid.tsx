// The overview's table of services. A small cluster gets one column per host.
import { Fragment } from "preact";
import { deployOf, rollBack } from "../actions/action";
import { ActionButton } from "../actions/button";
import { url } from "../api/client";
import { anyChange } from "../api/live";
import { useResource } from "../api/resource";
import type { Cell, Condition, Host, Page, Service } from "../api/types";
import { Pager, Search } from "../components/controls";
import { Card, Empty, Loaded } from "../components/layout";
import { Mark, Status, statusLabel, statusOf, toneOf } from "../components/status";
import { integer, plural } from "../lib/format";
import { href, useOffset, useParameter } from "../lib/route";
import { Store, useStore } from "../lib/store";
import { SERVICE_FACTS, type ServiceFact, SiteLinks } from "./service_facts";

const BUILT_IN = ["clusterctl-ingress", "clusterctl-master"];
const PAGE_SIZE = 40;
const MAX_HOST_COLUMNS = 12;
const MAX_CELLS = 18;
const MAX_CELLS_ON_PHONE = 4;
const LEGEND: [Condition, string][] = [
  ["ready", "Ready"], ["starting", "Starting or stopping"], ["unhealthy", "Not serving or restarting"],
  ["failed", "Failed or missing"], ["stopped", "Stopped or drained"], ["unknown", "Unknown"],
];

const phoneWidth = matchMedia("(width < 720px)");
const onPhone = new Store(phoneWidth.matches);
phoneWidth.addEventListener("change", () => onPhone.set(phoneWidth.matches));

function Cells({ service, cells }: { service: string; cells: Cell[] }) {
  return (
    <span class="cells">
      {cells.map((cell) => {
        const { index, host } = cell;
        const condition = statusOf(cell);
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

interface Layout {
  columns: Host[];
  /** Those that have a column. On a phone, they are in a second row instead. */
  facts: ServiceFact[];
  phone: boolean;
}

function LogsLink({ service }: { service: string }) {
  return <a class="button small" href={href("services", service, "logs")} aria-label={`Logs of ${service}`}>Logs</a>;
}

function FactsRow({ service }: { service: Service }) {
  return (
    <tr class="facts-row">
      <td colSpan={3}>
        <SiteLinks service={service} />
        {SERVICE_FACTS.filter(({ appliesTo }) => appliesTo(service)).map(({ name, Value }) => (
          <div key={name}><span class="muted">{name}</span> <Value service={service} /></div>
        ))}
      </td>
      <td><LogsLink service={service.service} /></td>
    </tr>
  );
}

function ServiceRow({ service, layout: { columns, facts, phone } }: { service: Service; layout: Layout }) {
  const { service: name, cells, rollout } = service;
  const omitted = service.placed - cells.length;
  return (
    <tr class={service.application ? "process" : undefined}>
      <th scope="row">
        <a class="name" href={href("services", name)}>{name}</a>
        {!phone && <SiteLinks service={service} />}
      </th>
      <td><Status of={service.health} /></td>
      <td class="number">{service.serving ?? service.ready}<span class="muted">/{service.placed}</span></td>
      <td class="optional">{service.version}{rollout && ` → ${rollout.to}`}</td>
      {facts.map((fact) => <td key={fact.name}>{fact.appliesTo(service) && <fact.Value service={service} />}</td>)}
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
      {!phone && <td class="row-action"><LogsLink service={name} /></td>}
    </tr>
  );
}

/** The processes of an application change their version together. */
function ApplicationRow({ name, process, width }: { name: string; process: Service; width: number }) {
  return (
    <tr class="application">
      <th scope="row"><span class="name">{name}</span></th>
      <td colSpan={width - 1}>
        <ActionButton action={deployOf(process)} look="small" name={`Deploy ${name}`} />{" "}
        <ActionButton action={rollBack(name)} look="small" name={`Roll back ${name}`} />
      </td>
    </tr>
  );
}

/** An application takes the place of its first process. clusterctl's own services come last. */
function ServiceRows({ services, layout }: { services: Service[]; layout: Layout }) {
  const groupOf = (one: Service) => one.application ?? one.service;
  const width = layout.phone ? 4 : 5 + layout.facts.length + (layout.columns.length || 2);
  const names = [...new Set(services.map(groupOf))].sort((a, b) => BUILT_IN.indexOf(a) - BUILT_IN.indexOf(b));
  return names.map((name) => {
    const members = services.filter((one) => groupOf(one) === name);
    return (
      <Fragment key={name}>
        {members[0]?.application && <ApplicationRow name={name} process={members[0]} width={width} />}
        {members.map((one) => (
          <Fragment key={one.service}>
            <ServiceRow service={one} layout={layout} />
            {layout.phone && <FactsRow service={one} />}
          </Fragment>
        ))}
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
    url("services", { q, offset, limit: PAGE_SIZE, cells }), { on: anyChange, everyMs: 15_000 });
  const hosts = useResource<Page<"hosts", Host>>(byHost ? "hosts" : null, { on: anyChange });
  const columns = (byHost && hosts.data ? hosts.data.hosts : [])
    .toSorted((left, right) => left.host.localeCompare(right.host, "en", { numeric: true }));
  const facts = SERVICE_FACTS.filter(({ appliesTo }) => !phone && services.data?.services.some(appliesTo));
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
                    <th class="number">Serving</th>
                    <th class="optional">Version</th>
                    {facts.map(({ name }) => <th key={name}>{name}</th>)}
                    {columns.map((host) => <HostHeading key={host.host} host={host} />)}
                    {columns.length === 0 && <th>Instances</th>}
                    {columns.length === 0 && <th class="optional number">Hosts</th>}
                    {!phone && <td />}
                  </tr>
                </thead>
                <tbody>
                  <ServiceRows services={page.services} layout={{ columns, facts, phone }} />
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
