// The resource charts of a host or of an instance.
import { url } from "../api/client";
import { useResource } from "../api/resource";
import type { Usage } from "../api/types";
import { bytes, bytesPerSecond, percent } from "../lib/format";
import { Chart, type ChartSpec } from "./chart";
import { useChartRange } from "./chart_range";
import { Card, Empty, Loaded } from "./layout";

const RATE = { format: bytesPerSecond, smallestTop: 4096, binary: true };
const CPU: ChartSpec =
  { title: "CPU (100% is one CPU)", lines: [{ series: "cpu" }], format: percent, smallestTop: 0.02 };
const MEMORY: ChartSpec =
  { title: "Memory", lines: [{ series: "memory" }], format: bytes, smallestTop: 2 ** 20, binary: true };
const DISK_SPACE: ChartSpec = { ...MEMORY, title: "Disk space used", lines: [{ series: "disk_used" }] };
const DISK_IO: ChartSpec = {
  ...RATE,
  title: "Disk I/O",
  lines: [{ series: "disk_read", name: "read" }, { series: "disk_written", name: "write" }],
};
const NETWORK: ChartSpec =
  { ...RATE, title: "Network", lines: [{ series: "net_received", name: "in" }, { series: "net_sent", name: "out" }] };
const HOST_NETWORK: ChartSpec = { ...NETWORK, title: "Network of the whole host" };

export function UsageCharts({ host, service, index }: { host: string; service?: string; index?: number }) {
  const { range, since, refresh, picker } = useChartRange(service);
  const usage = useResource<Usage>(url("usage", service ? { service, index, since } : { host, since }), refresh);
  // Linux does not count network traffic by process.
  const ofHost = useResource<Usage>(service ? url("usage", { host, since }) : null, refresh);
  const specs = service ? [CPU, MEMORY, DISK_IO] : [CPU, MEMORY, DISK_SPACE, NETWORK];
  return (
    <Card title="Resources" note={service && "All processes of the instance"} tools={picker}>
      <Loaded from={usage}>
        {(data) => data.time.length === 0 ? <Empty>No samples yet.</Empty> : (
          <div class="charts">
            {specs.map((spec) => <Chart key={spec.title} spec={spec} samples={data} range={range} />)}
            {ofHost.data && <Chart spec={HOST_NETWORK} samples={ofHost.data} range={range} />}
          </div>
        )}
      </Loaded>
    </Card>
  );
}
