// The logs of all instances of a service.
import { pathOf, url } from "../api/client";
import { serviceChanged } from "../api/live";
import { useResource } from "../api/resource";
import type { Service } from "../api/types";
import { Loaded, PageHeader } from "../components/layout";
import { MAX_INSTANCES_UNASKED, ServiceLogs } from "../components/logs";
import { Status } from "../components/status";
import { href } from "../lib/route";

function AllLogs({ service: { service, placed: instances, cells } }: { service: Service }) {
  // The cells of a larger service are a sample that changes with their conditions.
  const placement = instances > cells.length ? [instances] : cells.map(({ index, host }) => `${index} ${host}`);
  return <ServiceLogs service={service} instances={instances} placement={placement.join()} />;
}

export function ServiceLogsPage({ name }: { name: string }) {
  const resource = useResource<Service>(
    url(pathOf("services", name), { cells: MAX_INSTANCES_UNASKED }), { on: serviceChanged(name) });
  const parents = [{ name: "Services", href: href() }, { name, href: href("services", name) }];
  return (
    <>
      <PageHeader title={`Logs of ${name}`} parents={parents}
        badges={resource.data && <Status of={resource.data.health} pill />} />
      <Loaded from={resource}>{(service) => <div class="full-log"><AllLogs service={service} /></div>}</Loaded>
    </>
  );
}
