// The charts of the requests that the ingress sends to a service.
import { useState } from "preact/hooks";

import { url } from "../api/client";
import { useResource } from "../api/resource";
import type { ServiceRoute, Usage } from "../api/types";
import { Chart, type ChartSpec } from "./chart";
import { useChartRange } from "./chart_range";
import { Card, Empty, Loaded } from "./layout";

const rounded = (value: number): number => Number(value.toPrecision(3));
const REQUESTS: ChartSpec = {
  title: "Requests",
  lines: [{ series: "requests", name: "all" }, { series: "errors", name: "5xx" }],
  format: (rate) => `${rounded(rate)}/s`,
  smallestTop: 1,
};
const RESPONSE_TIME: ChartSpec = {
  title: "Mean response time",
  lines: [{ series: "response_seconds" }],
  format: (seconds) => (seconds < 1 ? `${rounded(seconds * 1000)} ms` : `${rounded(seconds)} s`),
  smallestTop: 0.01,
  sparse: true,
};

/** Shows nothing while there is no route. The page of the ingress has the routes of all services. */
export function TrafficCharts({ service, routes = [] }: { service: string; routes?: ServiceRoute[] }) {
  const [chosen, choose] = useState("");
  const addresses = routes.map((one) => one.url.replace(/^https?:\/\//, ""));
  const route = addresses.includes(chosen) ? chosen : undefined;
  const { range, since, refresh, picker: rangePicker } = useChartRange(routes.length ? service : undefined);
  const filter = { service: routes[0]?.service === service ? service : undefined, route, since };
  const traffic = useResource<Usage>(routes.length ? url("traffic", filter) : null, refresh);
  if (!routes.length) return null;
  const picker = routes.length > 1 && (
    <select aria-label="Route" value={route ?? ""} onChange={(event) => choose(event.currentTarget.value)}>
      <option value="">All routes</option>
      {addresses.map((address) => <option key={address} value={address}>{address}</option>)}
    </select>
  );
  return (
    <Card title="Traffic" tools={<>{picker}{rangePicker}</>}>
      <Loaded from={traffic}>
        {(data) => data.time.length === 0 ? <Empty>No samples yet.</Empty> : (
          <div class="charts pair">
            <Chart spec={REQUESTS} samples={data} range={range} />
            <Chart spec={RESPONSE_TIME} samples={data} range={range} />
          </div>
        )}
      </Loaded>
    </Card>
  );
}
