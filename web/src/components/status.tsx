// Every status has a color, a shape and a word, so that color never carries the meaning alone.
import type { Cell, Condition, HostState, ServiceHealth, Severity } from "../api/types";
import { label } from "../lib/format";
import { Icon } from "./icon";

export type Tone = "good" | "bad" | "warn" | "busy" | "idle" | "unknown" | "info" | "change";
type Outcome = "done" | "rolled-back" | "partial" | "interrupted";
export type StatusName = Condition | "not-serving" | "drained" | HostState | ServiceHealth | Severity | Outcome;

const TONES: Record<Tone, StatusName[]> = {
  good: ["ready", "healthy", "up", "done"],
  bad: ["failed", "down", "missing", "critical", "partial"],
  warn: [
    "unhealthy", "backoff", "degraded", "suspect", "shim-down", "sshd-down", "cut-off", "warning", "rolled-back",
    "interrupted", "not-serving",
  ],
  busy: ["starting", "stopping", "deploying", "connecting"],
  idle: ["stopped", "drained", "undeployed"],
  unknown: ["unknown"],
  info: ["info"],
  change: [],
};
const LABELS: Partial<Record<StatusName, string>> = {
  backoff: "Restarting",
  undeployed: "Not deployed",
  "not-serving": "Not serving",
  "sshd-down": "SSH down",
};

/** A ready instance does not serve while it is withdrawn, or fails its repeated readiness check. */
export function statusOf({ condition, serving, drained }: Omit<Cell, "index" | "host">): StatusName {
  // A drained process may fail its checks, as it does under a debugger.
  if (drained && (condition === "ready" || condition === "unhealthy")) return "drained";
  return condition === "ready" && serving === false ? "not-serving" : condition;
}

export function toneOf(status: StatusName): Tone {
  return (Object.keys(TONES) as Tone[]).find((tone) => TONES[tone].includes(status)) ?? "unknown";
}

export function statusLabel(status: StatusName): string {
  return LABELS[status] ?? label(status);
}

export function Status({ of, pill }: { of: StatusName; pill?: boolean }) {
  return (
    <span class={`status ${toneOf(of)}${pill ? " pill" : ""}`}>
      <Icon name={toneOf(of)} />
      {statusLabel(of)}
    </span>
  );
}

/** The icon alone, for rows whose text says the rest. */
export function Mark({ tone, name }: { tone: Tone; name: string }) {
  return (
    <span class={`mark ${tone}`} role="img" aria-label={name} title={name}>
      <Icon name={tone} />
    </span>
  );
}
