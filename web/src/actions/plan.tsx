// The result of a dry run, in words.
import type { Control, Operation, OperationResult } from "../api/types";
import { Callout } from "../components/layout";
import { failuresOf } from "../lib/exits";
import { label, listed, plural, progressText } from "../lib/format";
import { type Action, ALREADY_ENDED } from "./action";

const MAX_STEPS = 200;
const ON_CHANGE: Partial<Record<string, string>> = { reload: "is reloaded", restart: "is restarted" };

function stepsOf(verb: string, result: OperationResult): string[] {
  const moves = result.back === false ? [] : result.services?.flatMap((service) => service.moves) ?? [];
  const atVersion = (instance: string) => {
    const version = result.versions?.[instance.slice(0, instance.indexOf("/"))];
    return version ? `, at version ${version}` : "";
  };
  const selected = result.selected?.filter(({ host }) => !result.skipped_hosts?.includes(host)) ?? [];
  return [
    ...(result.changes ?? []),
    ...selected.map(({ instance, host }) => `${verb} ${instance} on ${host}${atVersion(instance)}`),
    ...(result.added ?? []).map(({ instance, host }) => `Add ${instance} on ${host}`),
    ...(result.removed ?? []).map(({ instance, host }) => `Remove ${instance} on ${host}`),
    ...(result.started ?? []).map((instance) => `Start ${instance}`),
    ...moves.map(({ instance, from, to }) => `Move ${instance} from ${from} to ${to}`),
    ...(result.stopped ?? []).map((instance) => `Stop ${instance}`),
  ];
}

export function downtimeOf(result: OperationResult) {
  return [result, ...(result.services ?? [])].flatMap((part) => part.downtime ?? []);
}

function notesOf(result: OperationResult): string[] {
  const dependants = [result, ...(result.services ?? [])].flatMap((part) => part.dependants ?? []);
  return [...new Set([
    ...dependants.map(({ service, on_change }) =>
      `The dependent service ${service} ${ON_CHANGE[on_change] ?? "gets new config files"}.`),
    ...(result.back === false && result.services?.length ? ["Moved instances stay where they are."] : []),
    ...(result.stuck ?? []).map(({ why }) => why),
    ...(result.held ?? []).map((instance) => `${instance} was stopped by an operator and stays stopped.`),
    ...(result.skipped_hosts ?? []).map((host) => `${host} is unreachable and is skipped.`),
  ])];
}

/** Why a rebalance leaves instances where they are, with one note for each reason. */
function stayingOf({ action, result }: Operation): string[] {
  const byReason = new Map<string, string[]>();
  for (const { instance, why } of action === "rebalance" ? result?.skipped ?? [] : []) {
    byReason.set(why, [...byReason.get(why) ?? [], instance]);
  }
  return [...byReason].map(([why, instances]) => `Skipped ${listed(instances)}: ${why}.`);
}

export function Plan({ action, dryRun, controls }: { action: Action; dryRun: Operation; controls: Control[] }) {
  if (dryRun.summary === ALREADY_ENDED) return <Callout tone="info"><strong>{ALREADY_ENDED}.</strong></Callout>;
  const result = dryRun.result ?? {};
  const steps = stepsOf(label(dryRun.action), result);
  const warnings = dryRun.progress?.filter(({ kind }) => kind === "warning") ?? [];
  const succeeded = dryRun.went_through;
  const waivers = controls.filter(({ key }) => dryRun.waivers?.includes(key));
  const stops = action.path.endsWith("/stop");
  // The previous version of an unfinished rollout is the one to which it returns.
  const isSame = result.previous_version === result.version;
  const goesBack = Boolean(action.options.interrupt) || (isSame && dryRun.action === "rollback");
  const origin = goesBack ? "Back to" : isSame ? "Stays at" : `${result.previous_version || "Not deployed"} →`;
  const notes = [...notesOf(result), ...stayingOf(dryRun), ...(succeeded && action.effect ? [action.effect] : [])];
  return (
    <>
      {!succeeded && (
        <Callout tone="bad">
          <strong>{dryRun.summary ?? "Failed"}.</strong>
          <p>{dryRun.error}</p>
          {waivers.length > 0 && (
            <p><strong>These options let it go ahead:</strong> {waivers.map((one) => one.label).join("; ")}</p>
          )}
        </Callout>
      )}
      {succeeded && failuresOf(result).map(({ instance, host, problem }) => (
        <Callout key={`${instance} ${host}`} tone="warn">{instance} on {host}: {problem}</Callout>
      ))}
      {warnings.map((warning) => <Callout key={warning.number} tone="warn">{progressText(warning)}</Callout>)}
      {downtimeOf(result).map(({ service, needed_by: neededBy }) => (
        <Callout key={service} tone="warn">
          <strong>Downtime.</strong> No instance of {service} runs {stops ? "until you start one" : "for a time"}.
          {neededBy.length > 0 && <> It is needed by <strong>{neededBy.join(", ")}</strong>.</>}
        </Callout>
      ))}
      {succeeded && result.version && (
        <p class="versions">{origin} <strong>{result.version}</strong></p>
      )}
      {Boolean(result.settings?.length) && <p>Settings that change: {result.settings?.join(", ")}</p>}
      {result.already_undone && <p>This change has already been undone.</p>}
      {steps.length > 0 && (
        <ol class="steps" tabIndex={0} aria-label="Planned steps">
          {steps.slice(0, MAX_STEPS).map((step) => <li key={step}>{step}</li>)}
        </ol>
      )}
      {steps.length > MAX_STEPS && <p class="muted">And {plural(steps.length - MAX_STEPS, "more step")}.</p>}
      {succeeded && steps.length === 0 && !action.effect && <p>No instance would change.</p>}
      {succeeded && Boolean(action.options.lock_wait) && (
        <p class="muted">After a wait, it acts on the instances that the other operation leaves.</p>
      )}
      {notes.map((note) => <p key={note} class="muted">{note}</p>)}
    </>
  );
}
