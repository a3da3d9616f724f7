import type { Progress } from "../api/types";

const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const SIGNALS: Record<number, string> = {
  1: "SIGHUP", 2: "SIGINT", 3: "SIGQUIT", 4: "SIGILL", 6: "SIGABRT", 7: "SIGBUS", 8: "SIGFPE", 9: "SIGKILL",
  11: "SIGSEGV", 13: "SIGPIPE", 15: "SIGTERM",
};
const INTEGER = new Intl.NumberFormat("en-US");
const DAY = new Intl.DateTimeFormat("en-US", { weekday: "long", month: "long", day: "numeric", year: "numeric" });

export function integer(value: number): string {
  return INTEGER.format(value);
}

export function plural(count: number, noun: string): string {
  return `${integer(count)} ${noun}${count === 1 ? "" : "s"}`;
}

function threeDigits(value: number): string {
  return String(value >= 100 ? Math.round(value) : Number(value.toPrecision(3)));
}

export function bytes(value: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), BYTE_UNITS.length - 1);
  return `${power ? threeDigits(value / 1024 ** power) : Math.round(value)} ${BYTE_UNITS[power] ?? ""}`;
}

export function bytesPerSecond(value: number): string {
  return `${bytes(value)}/s`;
}

export function percent(share: number): string {
  return `${Number((share * 100).toFixed(share < 0.1 ? 1 : 0))}%`;
}

export function duration(milliseconds: number): string {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)}h ${Math.floor(seconds / 60) % 60}m`;
  return `${Math.floor(seconds / 86400)}d ${Math.floor(seconds / 3600) % 24}h`;
}

/** "14:03:59", in the browser's time zone. */
export function timeOfDay(time: string | number): string {
  return new Date(time).toTimeString().slice(0, 8);
}

export function day(time: string | number): string {
  return DAY.format(new Date(time));
}

export function dayAndTime(time: string): string {
  return `${day(time)}, ${timeOfDay(time)}`;
}

/** Labels a time on an axis whose ticks are `step` apart. Both are in seconds. */
export function tickText(time: number, step: number): string {
  const date = new Date(time * 1000);
  return step >= 86_400 || (step >= 3600 && date.getHours() === 0)
    ? date.toLocaleDateString("en", { month: "short", day: "numeric" })
    : timeOfDay(time * 1000).slice(0, 5);
}

export function signalName(signal: number): string {
  return SIGNALS[signal] ?? `signal ${signal}`;
}

export function progressText({ subject, text }: Progress): string {
  return subject ? `${subject}: ${text}` : text;
}

/** "host-down" becomes "Host down". */
export function label(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1).replace(/[-_]/g, " ");
}

/** A value as a manifest would have it on one line: "{batch: 1, hosts: [a, b]}". */
export function flowText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(flowText).join(", ")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  return `{${Object.entries(value).map(([key, inner]) => `${key}: ${flowText(inner)}`).join(", ")}}`;
}

/** The note is written for `status`. The page has its own places for the last backup and the status text. */
export function ownNote({ note }: { note: string }): string {
  return note.replace(/(^|; )says: .*/s, "").split("; ")
    .filter((part) => !/^(last backup at |primary$|standby$)/.test(part)).join("; ");
}

/** "web/0, web/1", or the first ten "and 4 more". */
export function listed(names: string[]): string {
  const shown = names.slice(0, 10);
  return shown.join(", ") + (names.length > shown.length ? ` and ${integer(names.length - shown.length)} more` : "");
}
