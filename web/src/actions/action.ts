// The changes that the page can request.
import { pathOf } from "../api/client";
import type { HistoryEntry, Matchers, NextStep, Service, Silence } from "../api/types";
import { matchersText } from "../lib/silence";
import { Store } from "../lib/store";

export type Options = Record<string, string | number | boolean | undefined>;

/** An operand. The master lists the controls of the options. */
export type Field =
  | { type: "version"; key: "version"; service: string; onlyGood: boolean }
  | { type: "host"; key: "to"; service: string }
  | { type: "count"; key: "count" }
  | { type: "duration"; key: "duration"; endless?: string };

export interface Action {
  verb: string;
  target: string;
  /** Replaces the verb and the target as the dialog's title. */
  title?: string;
  path: string;
  /** Sent with the request, unless the user changes them in a field. */
  options: Options;
  fields: Field[];
  /** An effect that the dry run does not list. */
  effect?: string;
  dangerous?: boolean;
  /** A loss that the user must accept before the action can be confirmed. */
  loss?: { warning: string; consent: string };
  asksReason?: boolean;
}

export function titleOf({ verb, target, title }: Action): string {
  return title ?? `${verb} ${target}`;
}

export interface Proposal {
  action: Action;
  /** Why the user is asked again. */
  notice?: string;
}

export type Dialog =
  | Proposal
  | { operation: string; title: string; origin?: Action }
  | { change: HistoryEntry; title: string };
export const dialog = new Store<Dialog | null>(null);

/** The master's summary if a colleague has ended the silence first. */
export const ALREADY_ENDED = "Already ended";

const STOP_EFFECT = "A stopped instance stays stopped across reboots and deploys, until you start it.";

function serviceAction(verb: string, name: string, service: string, index?: number): Action {
  return {
    verb,
    target: index === undefined ? service : `${service}/${index}`,
    path: pathOf("services", service, name),
    options: { index },
    fields: [],
  };
}

export function start(service: string, index?: number): Action {
  return serviceAction("Start", "start", service, index);
}

export function restart(service: string, index?: number): Action {
  return serviceAction("Restart", "restart", service, index);
}

export function stop(service: string, index?: number): Action {
  return { ...serviceAction("Stop", "stop", service, index), effect: STOP_EFFECT, dangerous: true };
}

export function deploy(service: string, version?: string): Action {
  return {
    ...serviceAction("Deploy", "deploy", service),
    options: { version },
    fields: [{ type: "version", key: "version", service, onlyGood: false }],
  };
}

/** A service with `release: none` has no version to choose. */
export function deployOf({ service, application, has_versions: hasVersions }: Service): Action {
  const action = deploy(application ?? service);
  return hasVersions ? action : { ...action, fields: [] };
}

export function rollBack(service: string): Action {
  const fields: Field[] = [{ type: "version", key: "version", service, onlyGood: true }];
  return { ...serviceAction("Roll back", "rollback", service), fields };
}

export function interruptAndRollBack(service: string): Action {
  return {
    ...serviceAction("Interrupt and roll back", "rollback", service),
    options: { interrupt: true },
    effect: "The running rollout ends at once, and the command that started it fails.",
    dangerous: true,
  };
}

export function scale(service: string, count: number): Action {
  return {
    ...serviceAction("Scale", "scale", service),
    options: { count },
    fields: [{ type: "count", key: "count" }],
    effect: "The count lasts through deploys and rollbacks, until you reset it or apply another count in the manifest.",
  };
}

export function resetScale(service: string): Action {
  return {
    ...serviceAction("Reset", "scale", service),
    title: `Reset the count of ${service}`,
    options: { reset: true },
    effect: "The count of the manifest applies again.",
  };
}

export function drainInstance(service: string, index: number): Action {
  return {
    ...serviceAction("Drain", "drain", service, index),
    effect: "The process keeps running, but gets no traffic until you undrain it.",
  };
}

export function undrainInstance(service: string, index: number): Action {
  const effect = "The instance gets traffic again once it is ready.";
  return { ...serviceAction("Undrain", "undrain", service, index), effect };
}

export function migrate(service: string, index: number): Action {
  return {
    ...serviceAction("Migrate", "migrate", service, index),
    fields: [{ type: "host", key: "to", service }],
    effect: "The instance's data directory moves with it only if the service is stateful.",
  };
}

export function drain(host: string): Action {
  return {
    verb: "Drain",
    target: host,
    path: pathOf("hosts", host, "drain"),
    options: {},
    fields: [],
    effect: "The host gets no new instances until you undrain it.",
    dangerous: true,
  };
}

export function undrain(host: string): Action {
  return {
    verb: "Undrain",
    target: host,
    path: pathOf("hosts", host, "undrain"),
    options: {},
    fields: [],
    effect: "The host accepts new instances again.",
  };
}

export function moveBack(host: string): Action {
  const title = `Move instances back to ${host}`;
  return { ...undrain(host), verb: "Move back", title, options: { back: true }, effect: undefined };
}

export function pauseFailover(): Action {
  return {
    verb: "Pause",
    target: "failover",
    path: "failover/pause",
    options: { duration: "1h" },
    fields: [{ type: "duration", key: "duration", endless: "Until it is resumed" }],
    effect: "No instance is moved away from a failed host during the pause.",
  };
}

export function resumeFailover(): Action {
  const effect = "Instances are moved away from failed hosts again. This also releases the brake.";
  return { verb: "Resume", target: "failover", path: "failover/resume", options: {}, fields: [], effect };
}

export function silence(matchers: Matchers): Action {
  const { event, host, service } = matchers;
  return {
    verb: "Silence",
    target: "alerts",
    path: "alerts/silence",
    options: { duration: "1h", event: event || undefined, host: host || undefined, service: service || undefined },
    fields: [{ type: "duration", key: "duration" }],
    effect: `This suppresses ${matchersText(matchers)}. Problems stay in the list.`,
    asksReason: true,
  };
}

export function unsilence(one: Silence): Action {
  const effect = `This ends the silence for ${matchersText(one)}.`;
  return { verb: "Unsilence", target: "alerts", path: "alerts/unsilence", options: { id: one.id }, fields: [], effect };
}

/** The action for a problem's next step. The master has chosen its parameters. */
export function actionOfStep({ label, parameters }: NextStep, path: string): Action {
  if (path === "failover/resume") return resumeFailover();
  const [, service = "", name = ""] = path.split("/");
  const target = parameters.index ? `${service}/${parameters.index}` : service;
  const options = Object.fromEntries(
    Object.entries(parameters).map(([key, value]) => [key, value === "true" && key !== "version" ? true : value]));
  const action: Action = { verb: label, target, path, options, fields: [] };
  if (name === "stop") return { ...action, title: `Stop ${target}`, effect: STOP_EFFECT, dangerous: true };
  if (label === "Finish") return { ...action, title: `Finish the ${name === "migrate" ? "move" : name} of ${target}` };
  if (name !== "migrate") return action;
  const move: Action = { ...action, title: label, fields: [{ type: "host", key: "to", service }] };
  if (!options.without_data) return move;
  const host = parameters.from ?? "its host";
  const warning = `The data of ${service} stays on ${host}. The moved instance starts empty, or with an outdated ` +
    `copy. If ${host} can return soon, wait for it.`;
  return { ...move, dangerous: true, loss: { warning, consent: `Start ${service} without the data on ${host}` } };
}
