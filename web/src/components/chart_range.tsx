// The time range of a card of charts, and the deploys that its charts mark.
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";

import { url } from "../api/client";
import { type Refresh, useResource } from "../api/resource";
import type { History } from "../api/types";
import { useParameter } from "../lib/route";
import { type ChartMark, deployMarks } from "../lib/samples";

const HOUR_S = 3600;
const LAST_HOUR = { since: "", name: "Last hour", seconds: HOUR_S };
const RANGES = [
  LAST_HOUR,
  { since: "6h", name: "Last 6 hours", seconds: 6 * HOUR_S },
  { since: "24h", name: "Last 24 hours", seconds: 24 * HOUR_S },
  { since: "7d", name: "Last 7 days", seconds: 7 * 24 * HOUR_S },
];
const HISTORY_ENTRIES = 200;

export interface ChartRange {
  name: string;
  seconds: number;
  marks: ChartMark[];
}

interface ChosenRange {
  range: ChartRange;
  /** The parameter of the API. */
  since?: string;
  refresh: Refresh;
  picker: JSX.Element;
}

/** Without a service, no deploy is marked. */
export function useChartRange(service?: string): ChosenRange {
  const [chosen, choose] = useParameter("charts");
  const { since, name, seconds } = RANGES.find((one) => one.since === chosen) ?? LAST_HOUR;
  // For a longer range, the master asks every host.
  const refresh = { everyMs: since ? 60_000 : 10_000 };
  const history = useResource<History>(
    service ? url("history", { service, limit: HISTORY_ENTRIES }) : null, { everyMs: 30_000 });
  const range = useMemo(
    () => ({ name, seconds, marks: deployMarks(history.data?.entries ?? []) }), [name, seconds, history.data]);
  const picker = (
    <select aria-label="Range of the charts" value={since} onChange={(event) => choose(event.currentTarget.value)}>
      {RANGES.map((one) => <option key={one.since} value={one.since}>{one.name}</option>)}
    </select>
  );
  return { range, since: since || undefined, refresh, picker };
}
