// The first step of an action: its options and its dry run.
import { useEffect, useMemo, useState } from "preact/hooks";

import { get, messageOf, pathOf, post } from "../api/client";
import type { Resource } from "../api/resource";
import type { Operation } from "../api/types";
import { Checkbox } from "../components/controls";
import { Callout } from "../components/layout";
import { dialog, type Options, type Proposal, titleOf } from "./action";
import { remember } from "./confirmed";
import { isRequired, OptionField } from "./fields";
import { OptionControls, useControls } from "./option_controls";
import { downtimeOf, Plan } from "./plan";

async function dryRun(path: string, options: Options, signal: AbortSignal): Promise<Operation> {
  let operation = await post<Operation>(`${path}?wait=30s`, { ...options, dry_run: true }, signal);
  while (operation.state === "running") operation = await get(`${pathOf("operations", operation.id)}?wait=30s`, signal);
  return operation;
}

/** Never returns the dry run of other options, so that the user confirms what will run. */
function useDryRun(path: string, options: Options, complete: boolean): Resource<Operation> {
  const [outcome, setOutcome] = useState<Resource<Operation> & { options?: Options }>({});
  useEffect(() => {
    if (!complete) return undefined;
    const abort = new AbortController();
    dryRun(path, options, abort.signal).then(
      (data) => setOutcome({ options, data }),
      (error: unknown) => {
        if (!abort.signal.aborted) setOutcome({ options, error: messageOf(error) });
      },
    );
    return () => abort.abort();
  }, [path, options, complete]);
  return outcome.options === options ? outcome : {};
}

export function Confirmation({ action, notice, onClose }: Proposal & { onClose: () => void }) {
  const [options, setOptions] = useState(action.options);
  // The reason is no option, because each keystroke would repeat the dry run.
  const [reason, setReason] = useState("");
  const [consents, setConsents] = useState(false);
  const controls = useControls(action);
  const lossy = controls.find((control) => control.loss && options[control.key]);
  const loss = action.loss ?? (lossy && { warning: lossy.loss, consent: "Accept this loss" });
  const [submission, setSubmission] = useState<{ pending?: boolean; error?: string }>({});
  const complete = action.fields.every((field) => !isRequired(field) || options[field.key]);
  const { data: planned, error } = useDryRun(action.path, options, complete);
  // If the answer is lost and the user confirms again, the master returns the first operation.
  const idempotencyKey = useMemo(() => crypto.getRandomValues(new Uint32Array(4)).join("-"), [options, reason]);
  const title = titleOf(action);
  const harmful = Boolean(action.dangerous) || downtimeOf(planned?.result ?? {}).length > 0;
  const mayConfirm = planned?.went_through && (consents || !loss) && !submission.pending;
  const change = (changed: Options) => setOptions((previous) => ({ ...previous, ...changed }));

  async function confirm() {
    setSubmission({ pending: true });
    try {
      const body = { ...options, basis: planned?.basis, reason: reason || undefined, idempotency_key: idempotencyKey };
      const { id } = await post<Operation>(action.path, body);
      remember({ id, title });
      dialog.set({ operation: id, title, origin: { ...action, options } });
    } catch (failure) {
      setSubmission({ error: messageOf(failure) });
    }
  }

  return (
    <form class="dialog-form" onSubmit={(event) => {
      event.preventDefault();
      if (mayConfirm) void confirm();
    }}>
      <div class="dialog-body">
        {notice && <div role="alert"><Callout tone="warn">{notice}</Callout></div>}
        {action.fields.length + controls.length > 0 && (
          <div class="fields">
            {action.fields.map((field) => (
              <OptionField key={field.key} field={field} options={options} onChange={change} />
            ))}
            <OptionControls controls={controls} options={options} advised={planned?.waivers ?? []} onChange={change} />
            {action.asksReason && (
              <label class="field">
                Reason
                <input value={reason} maxLength={200} onInput={(event) => setReason(event.currentTarget.value)} />
              </label>
            )}
          </div>
        )}
        <h3>Dry run</h3>
        <div class="plan" aria-live="polite">
          {planned && <Plan action={{ ...action, options }} dryRun={planned} controls={controls} />}
          {error && <Callout tone="bad">{error}</Callout>}
          {(error ?? (planned && !planned.went_through)) && (
            <p><button type="button" class="small" onClick={() => change({})}>Try again</button></p>
          )}
          {complete && !planned && !error && <p class="muted">Planning…</p>}
          {submission.error && <Callout tone="bad">{submission.error}</Callout>}
        </div>
      </div>
      <div class="dialog-footer">
        {/* Here it stays in view beside the button that it enables, however long the plan is. */}
        {loss && (
          <Callout tone="bad">
            <p><strong>This loses data.</strong> {loss.warning}</p>
            <Checkbox checked={consents} onChange={setConsents}>{loss.consent}</Checkbox>
          </Callout>
        )}
        <button type="button" onClick={onClose}>Cancel</button>
        <button class={harmful || loss ? "danger" : "primary"} disabled={!mayConfirm}>{title}</button>
      </div>
    </form>
  );
}
