import type { HistoryEntry, Usage } from "../api/types";
import { isRollout } from "./versions";

const RECENT_S = 300;
const LONGEST_INTERVAL_S = 45; // hosts take a sample every 15 s
const STORED_STEP_S = 300; // older samples are means, at multiples of this

export interface ChartMark {
  /** In seconds, as the times of samples. */
  time: number;
  text: string;
  failed: boolean;
}

export function deployMarks(entries: HistoryEntry[]): ChartMark[] {
  return entries.filter(isRollout)
    .map(({ action, to, began, outcome }) => ({
      time: Date.parse(began) / 1000,
      text: `${action} ${to}${outcome === "done" ? "" : ` (${outcome})`}`,
      failed: outcome !== "done" && outcome !== "partial",
    }));
}

function longestIntervalAfter(time: number): number {
  return LONGEST_INTERVAL_S + (time % STORED_STEP_S === 0 ? STORED_STEP_S : 0);
}

/** Adds an empty sample to each gap, so that a chart draws no line while an instance was not running. */
export function withGaps({ time, series }: Usage): Usage {
  const endsRun = time.map((at, index) => (time[index + 1] ?? at) - at > longestIntervalAfter(at));
  const padded = Object.entries(series).map(([name, values]) =>
    [name, values.flatMap((value, index) => (endsRun[index] ? [value, null] : [value]))] as const);
  return {
    time: time.flatMap((at, index) => (endsRun[index] ? [at, at + 1] : [at])),
    series: Object.fromEntries(padded),
  };
}

/** The places of the values that have a gap or an end on both sides. */
export function lonelyIndexes(values: (number | null | undefined)[]): number[] {
  const has = (index: number) => typeof values[index] === "number";
  return [...values.keys()].filter((index) => has(index) && !has(index - 1) && !has(index + 1));
}

/** The mean requests per second of the five minutes before `nowS`, and the share that failed. */
export function recentTraffic({ time, series }: Usage, nowS: number): { rate: number; errorShare: number } | null {
  const recent = time.flatMap((at, index) => (at > nowS - RECENT_S ? [index] : []));
  if (recent.length === 0) return null;
  const sum = (values: (number | null)[] = []) => recent.reduce((total, index) => total + (values[index] ?? 0), 0);
  const requests = sum(series.requests);
  return { rate: requests / recent.length, errorShare: requests && Math.min(sum(series.errors) / requests, 1) };
}
