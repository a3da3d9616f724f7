// What the overview says about a service besides its health: URLs, traffic, last deploy and last backup.
import type { JSX } from "preact";

import { url } from "../api/client";
import { serviceChanged } from "../api/live";
import { Queue, useResource } from "../api/resource";
import type { History, Service, Usage } from "../api/types";
import { Status } from "../components/status";
import { Age } from "../components/values";
import { now } from "../lib/clock";
import { percent } from "../lib/format";
import { href } from "../lib/route";
import { recentTraffic } from "../lib/samples";
import { isRollout } from "../lib/versions";

const URLS_SHOWN = 2;
const HISTORY_ENTRIES = 20;
const trafficQueue = new Queue();
const historyQueue = new Queue();

interface Props {
  service: Service;
}

/** The ingress lists the routes of all services. */
export function urlsOf({ service, routes = [] }: Service): string[] {
  return routes.filter((route) => route.service === service).map((route) => route.url);
}

export function SiteLinks({ service }: Props) {
  const urls = urlsOf(service);
  return (
    <div class="site-links">
      {urls.slice(0, URLS_SHOWN).map((address) => address.includes("*")
        ? <span key={address}>{address}</span>
        : <a key={address} href={address} target="_blank" rel="noreferrer">{address.replace(/\/$/, "")}</a>)}
      {urls.length > URLS_SHOWN && <a href={href("services", service.service)}>{urls.length - URLS_SHOWN} more</a>}
    </div>
  );
}

function Pending({ error }: { error?: string }) {
  return <span class="muted" title={error}>{error ? "Unknown" : "…"}</span>;
}

function Traffic({ service: { service } }: Props) {
  const { data, error } = useResource<Usage>(url("traffic", { service }), { everyMs: 15_000, queue: trafficQueue });
  if (!data || error) return <Pending error={error} />;
  const recent = recentTraffic(data, now.value / 1000);
  if (!recent) return <span class="muted">No samples</span>;
  return (
    <span title="Requests in the last 5 minutes">
      {Number(recent.rate.toPrecision(2))}/s
      {recent.errorShare > 0 && <> <span class="status warn">{percent(recent.errorShare)} 5xx</span></>}
    </span>
  );
}

function LastDeploy({ service: { service } }: Props) {
  const { data, error } = useResource<History>(url("history", { service, limit: HISTORY_ENTRIES }),
    { on: serviceChanged(service), everyMs: 30_000, spacingMs: 10_000, queue: historyQueue });
  if (!data || error) return <Pending error={error} />;
  const last = data.entries.findLast(isRollout);
  if (!last) {
    const oldest = data.entries.at(-HISTORY_ENTRIES);
    return oldest ? <>Over <Age of={oldest.began} suffix=" ago" /></> : <span class="muted">None</span>;
  }
  return <><Age of={last.began} suffix=" ago" /> {last.outcome !== "done" && <Status of={last.outcome} />}</>;
}

function Backup({ service: { backup } }: Props) {
  const age = backup?.at ? <Age of={backup.at} suffix=" ago" /> : "None";
  return <>{age}{backup?.empty && ", empty"} {backup?.failed && <Status of="failed" />}</>;
}

export interface ServiceFact {
  name: string;
  appliesTo: (service: Service) => boolean;
  Value: (props: Props) => JSX.Element;
}

export const SERVICE_FACTS: ServiceFact[] = [
  { name: "Traffic", appliesTo: (service) => urlsOf(service).length > 0, Value: Traffic },
  { name: "Last deploy", appliesTo: () => true, Value: LastDeploy },
  { name: "Last backup", appliesTo: ({ backup }) => Boolean(backup), Value: Backup },
];
