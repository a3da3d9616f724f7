// The newest lines of a log stream. Its memory is bounded by MAX_LINES and MAX_LINE_LENGTH.
import type { LogLine } from "../api/types";

export const MAX_LINES = 2000;
const MAX_LINE_LENGTH = 65_536;
// eslint-disable-next-line no-control-regex -- terminal color codes start with ESC
const COLOR_CODES = /\x1b\[[0-9;]*m/g;

export interface LogRow {
  id: number;
  kind: "stdout" | "stderr" | "notice" | "version";
  instance: string;
  time: string | null;
  text: string;
}

/**
 * Keeps the newest `most` lines of each log, and says whether there were more. Ask the master for one line more than
 * that.
 */
export function newestOfEach(lines: LogLine[], most: number): { kept: LogLine[]; isCut: boolean } {
  const counts = new Map<string, number>();
  const kept = [...lines].reverse().filter(({ instance, host }) => {
    const count = (counts.get(`${instance} ${host}`) ?? 0) + 1;
    counts.set(`${instance} ${host}`, count);
    return count <= most;
  }).slice(0, MAX_LINES).reverse();
  return { kept, isCut: kept.length < lines.length };
}

export class LogBuffer {
  private rows: LogRow[] = [];
  private nextId = 0;
  private readonly newestTimes = new Map<string, string>();
  /** After a reconnect: the instances that have not sent a new line yet, and whether they repeated an old one. */
  private readonly replaying = new Map<string, boolean>();

  /** A new stream starts with lines that the buffer may already have. */
  expectReplay(): void {
    for (const instance of this.newestTimes.keys()) this.replaying.set(instance, false);
  }

  addLine({ instance, time, stream, text }: LogLine): void {
    if (this.replaying.has(instance)) {
      if (time === null || time <= (this.newestTimes.get(instance) ?? "")) {
        this.replaying.set(instance, true);
        return;
      }
      if (!this.replaying.get(instance)) this.addNotice(`Reconnected. Some lines of ${instance} may be missing.`);
      this.replaying.delete(instance);
    }
    if (time !== null) this.newestTimes.set(instance, time);
    const shortened = text.length > MAX_LINE_LENGTH ? `${text.slice(0, MAX_LINE_LENGTH)}…` : text;
    this.add({ kind: stream ?? "stdout", instance, time, text: shortened.replace(COLOR_CODES, "") });
  }

  addNotice(text: string): void {
    this.add({ kind: "notice", instance: "", time: null, text });
  }

  snapshot(): LogRow[] {
    return this.rows.slice(-MAX_LINES);
  }

  private add(row: Omit<LogRow, "id">): void {
    this.rows.push({ id: this.nextId++, ...row });
    // Trimming in batches avoids a copy for every line.
    if (this.rows.length > MAX_LINES * 1.1) this.rows = this.snapshot();
  }
}
