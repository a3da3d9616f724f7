// The second step of an action: the running operation and its outcome.
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { login, messageOf, pathOf, post } from "../api/client";
import { type Resource, useResource } from "../api/resource";
import type { Operation, Progress } from "../api/types";
import { Failures } from "../components/failures";
import { Callout, Loaded } from "../components/layout";
import { now } from "../lib/clock";
import { failuresOf } from "../lib/exits";
import { duration, progressText, timeOfDay } from "../lib/format";
import { useStore } from "../lib/store";
import { type Action, ALREADY_ENDED, dialog } from "./action";
import { dismiss } from "./confirmed";

const REFRESH_MS = 5000; // the stream announces only the operations of this master
const OVERDUE_MS = 15_000; // a master renews the record of its operation every 5 s
const LOST_CODES = ["unknown-outcome", "not-found"];

function Outcome({ operation }: { operation: Operation }) {
  const { state, exit, error, reported, interrupted_by: interruptedBy, summary = "Failed" } = operation;
  const silence = useStore(now) - Date.parse(reported ?? "");
  const interrupted = interruptedBy && <p>The token {interruptedBy} has interrupted it.</p>;
  if (state === "running" && silence > OVERDUE_MS) {
    return <Callout tone="warn"><strong>Unknown.</strong> Its master has been silent for {duration(silence)}.</Callout>;
  }
  if (state === "running") {
    return <Callout tone="busy"><strong>Running.</strong> It continues if you close this dialog.{interrupted}</Callout>;
  }
  if (state === "succeeded") return <Callout tone="good"><strong>Done.</strong></Callout>;
  if (summary === ALREADY_ENDED) return <Callout tone="info"><strong>{summary}.</strong></Callout>;
  if (operation.went_through) return <Callout tone="warn"><strong>{summary} (exit {exit}).</strong></Callout>;
  return <Callout tone="bad"><strong>{summary} (exit {exit}).</strong>{interrupted}<p>{error}</p></Callout>;
}

function Lost() {
  return (
    <Callout tone="bad">
      <strong>The operation was lost.</strong> Its master has stopped, so its outcome is unknown. The service's page
      shows the state now, and how to finish or undo an incomplete change.
    </Callout>
  );
}

function InterruptButton({ operation, onError }: { operation: Operation; onError: (message: string) => void }) {
  const [asks, setAsks] = useState(false);
  if (!asks) return <button onClick={() => setAsks(true)}>Interrupt</button>;
  const interrupt = () => {
    setAsks(false);
    post(pathOf("operations", operation.id, "cancel"), {}).catch((error: unknown) => onError(messageOf(error)));
  };
  return (
    <>
      <button onClick={() => setAsks(false)}>Let it run</button>
      <button class="danger" onClick={interrupt}>Interrupt the operation of {operation.by}</button>
    </>
  );
}

function ProgressLines({ lines }: { lines: Progress[] }) {
  const view = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => view.current?.scrollTo(0, view.current.scrollHeight), [lines.at(-1)?.number]);
  return (
    <div ref={view} class="output progress" role="log" aria-label="Progress" tabIndex={0}>
      {lines.map((line) => (
        <div key={line.number} class={line.kind}>
          <span class="when">{timeOfDay(line.at)}</span>
          <span class="text">
            {(line.kind === "warning" || line.kind === "failure") && `${line.kind}: `}
            {[progressText(line), ...line.details].join("\n  ")}
          </span>
        </div>
      ))}
    </div>
  );
}

/** The operation of any master. It is lost if that master has stopped before its end. */
export function useOperation(id: string): Resource<Operation> & { hasEnded: boolean; isLost: boolean } {
  const operation = useResource<Operation>(pathOf("operations", id), {
    on: (notice) => notice.type === "operation" && notice.data.id === id,
    everyMs: REFRESH_MS,
  });
  const hasEnded = operation.data !== undefined && operation.data.state !== "running";
  return { ...operation, hasEnded, isLost: !hasEnded && LOST_CODES.includes(operation.code ?? "") };
}

function useMayInterrupt(operation?: Operation): boolean {
  const current = useStore(login);
  if (current.state !== "in") return false;
  const { role, name } = current.session;
  return role === "operate" || (role === "oncall" && operation?.by === name);
}

/** `origin` is the action that this user has confirmed, with its options. */
export function OperationProgress({ id, origin, onClose }: { id: string; origin?: Action; onClose: () => void }) {
  const operation = useOperation(id);
  const { data: latest, hasEnded, isLost } = operation;
  // The user has seen the outcome here, and needs no card for it.
  useLayoutEffect(() => {
    if (hasEnded || isLost) dismiss(id);
  }, [hasEnded, isLost]);
  useLayoutEffect(() => {
    const notice = "Nothing was changed, because somebody has made a change since your dry run. This is a new one.";
    if (origin && latest?.stale) dialog.set({ action: origin, notice });
  }, [latest?.stale]);
  const [interruptError, setInterruptError] = useState("");
  const mayInterrupt = useMayInterrupt(latest);
  const closeButton = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => closeButton.current?.focus(), []);
  return (
    <>
      <div class="dialog-body">
        <Loaded from={latest && (isLost || hasEnded) ? { data: latest } : operation}>
          {(data) => (
            <>
              <div role="status">{isLost ? <Lost /> : <Outcome operation={data} />}</div>
              <Failures failures={failuresOf(data.result ?? {})} cause={data.error} />
              <code class="muted">{data.command}</code>
              {data.progress?.length ? <ProgressLines lines={data.progress} /> : null}
            </>
          )}
        </Loaded>
        {interruptError && <Callout tone="bad">{interruptError}</Callout>}
      </div>
      <div class="dialog-footer">
        {mayInterrupt && latest && !hasEnded && !isLost && (
          <InterruptButton operation={latest} onError={setInterruptError} />
        )}
        {origin && Boolean(latest?.waivers?.length) && (
          <button onClick={() => dialog.set({ action: origin })}>Change the options</button>
        )}
        <button ref={closeButton} class="primary" onClick={onClose}>Close</button>
      </div>
    </>
  );
}
