import { type Login, login } from "../api/client";
import { connection } from "../api/live";
import { useStore } from "../lib/store";
import { type Action, dialog } from "./action";

/** What the master lists about the action at this path of the API. */
export function listedAction(current: Login, path: string) {
  const parts = path.split("/");
  if (current.state !== "in") return undefined;
  return current.actions.find(({ group, action }) => group === parts[0] && action === parts.at(-1));
}

/** Opens the confirmation. A token sees only the buttons that it may use. */
export function ActionButton({ action, look, name }: { action: Action; look?: "primary" | "small"; name?: string }) {
  const lost = useStore(connection).state === "lost";
  if (!listedAction(useStore(login), action.path)?.allowed) return null;
  return (
    <button class={action.loss ? `${look ?? ""} lossy` : look} disabled={lost} aria-label={name}
      aria-haspopup="dialog" onClick={() => dialog.set({ action })}>
      {action.verb}
    </button>
  );
}
