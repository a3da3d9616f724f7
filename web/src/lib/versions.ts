// What the history and the journals say about versions.
import type { HistoryEntry, JournalEvent, Release } from "../api/types";
import type { LogRow } from "./log_buffer";

export type Setback = Exclude<HistoryEntry["outcome"], "done">;
export type JudgedRelease = Release & { setback?: Setback };

export function isRollout({ action }: HistoryEntry): boolean {
  return action === "deploy" || action === "rollback";
}

/** `entries` are those of one service, the oldest first. */
function setbackOf({ version, good }: Release, entries: HistoryEntry[]): Setback | undefined {
  let setback: Setback | undefined;
  for (const { action, from, to, outcome } of entries) {
    // A partial rollout of a good version has only skipped a host, or failed in a later step.
    const succeeded = outcome === "done" || (outcome === "partial" && good);
    if (to === version && succeeded) setback = undefined;
    else if (from === to) continue; // new settings have failed, and not the version
    else if (to === version && outcome !== "done") setback = outcome === "rolled-back" ? "failed" : outcome;
    else if (from === version && action === "rollback" && outcome !== "failed" && outcome !== "rolled-back") {
      setback ??= "rolled-back";
    }
  }
  return setback;
}

/** Marks each release whose last rollout did not succeed, or that a rollback has left, in any process. */
export function withSetbacks(releases: Release[], history: HistoryEntry[]): JudgedRelease[] {
  const byService = [...new Set(history.map(({ service }) => service))]
    .map((service) => history.filter((entry) => entry.service === service && isRollout(entry)));
  return releases.map((release) => ({
    ...release,
    setback: release.current ? undefined : byService.map((entries) => setbackOf(release, entries)).find(Boolean),
  }));
}

/** A row for each point at which an instance begins to run another version, or a version fails. */
export function versionMarks(events: JournalEvent[]): LogRow[] {
  const running = new Map<string, string>();
  const marks: LogRow[] = [];
  for (const { at, kind, service = "", index = 0, version } of events) {
    if (!version) continue;
    const instance = `${service}/${index}`;
    const mark = (text: string) => marks.push({ id: -1 - marks.length, kind: "version", instance, time: at, text });
    if (kind === "failed") {
      mark(`Version ${version} failed`);
      running.set(instance, "");
    } else if (kind === "start" && running.get(instance) !== version) {
      mark(`Version ${version} starts`);
      running.set(instance, version);
    } else if (kind === "exit" && !running.has(instance)) {
      running.set(instance, version);
    }
  }
  return marks;
}

/** Puts each mark before the first line that is not older. */
export function withMarks(rows: LogRow[], marks: LogRow[]): LogRow[] {
  const timeOf = (row?: LogRow) => Date.parse(row?.time ?? "");
  const waiting = [...marks].sort((a, b) => timeOf(a) - timeOf(b));
  const merged: LogRow[] = [];
  for (const row of rows) {
    while (timeOf(waiting[0]) <= timeOf(row)) merged.push(...waiting.splice(0, 1));
    merged.push(row);
  }
  return [...merged, ...waiting];
}
