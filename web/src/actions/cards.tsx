// Cards that lead back to operations: those that run, and those of this user that did not do what was confirmed.
import { useEffect } from "preact/hooks";

import { url } from "../api/client";
import { useResource } from "../api/resource";
import type { Operation, Page } from "../api/types";
import { Callout } from "../components/layout";
import { label } from "../lib/format";
import { useStore } from "../lib/store";
import { dialog } from "./action";
import { type Confirmed, confirmed, dismiss } from "./confirmed";
import { useOperation } from "./progress";

function RunningCard({ id, title, by }: Confirmed & { by: string }) {
  return (
    <Callout tone="busy">
      <span><strong>{title}</strong> is running, started by {by}.</span>
      <button class="small" onClick={() => dialog.set({ operation: id, title })}>Show progress</button>
    </Callout>
  );
}

function whatWentWrong({ stale, summary = "Failed" }: Operation): string {
  return stale ? "Nothing was changed, because somebody has made a change since your dry run" : summary;
}

/** It asks for the operation itself, because the list has only those of the master that answers. */
function ConfirmedCard({ id, title }: Confirmed) {
  const { data, hasEnded, isLost } = useOperation(id);
  const succeeded = data?.state === "succeeded";
  useEffect(() => {
    if (succeeded) dismiss(id);
  }, [succeeded]);
  if (succeeded) return null;
  if (!hasEnded && !isLost) return data ? <RunningCard id={id} title={title} by={data.by} /> : null;
  return (
    <div role="alert">
      <Callout tone={data?.went_through ? "warn" : "bad"}>
        <span><strong>{title}:</strong> {data && hasEnded ? whatWentWrong(data) : "Its outcome is unknown"}.</span>
        {hasEnded && <button class="small" onClick={() => dialog.set({ operation: id, title })}>Show details</button>}
        <button class="small" onClick={() => dismiss(id)}>Dismiss</button>
      </Callout>
    </div>
  );
}

export function OperationCards() {
  const own = useStore(confirmed);
  const shown = useStore(dialog);
  const { data } = useResource<Page<"operations", Operation>>(url("operations", { limit: 50 }), {
    on: (notice) => notice.type === "operation" && !notice.data.dry_run,
    spacingMs: 500,
  });
  const others = data?.operations.filter(({ id, state, dry_run }) =>
    state === "running" && !dry_run && !own.some((one) => one.id === id)) ?? [];
  const isInDialog = (id: string) => shown !== null && "operation" in shown && shown.operation === id;
  return (
    <>
      {others.map(({ id, action, service, host, by }) => (
        <RunningCard key={id} id={id} title={`${label(action)} ${service || host}`} by={by} />
      ))}
      {own.filter(({ id }) => !isInDialog(id)).map((one) => <ConfirmedCard key={one.id} {...one} />)}
    </>
  );
}
