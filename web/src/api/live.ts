// The cluster's event stream, which says when to read what again.
import { Emitter, Store } from "../lib/store";
import { followStream } from "./stream";
import type { Change, Operation, TimelineEntry } from "./types";

export type Notice =
  | { type: "hello" }
  | { type: "change"; data: Change }
  | { type: "event"; data: TimelineEntry }
  | { type: "operation"; data: Operation };

export type Connection = { state: "connecting" | "live" } | { state: "lost"; lastHeard: number };

export const notices = new Emitter<Notice>();
export const connection = new Store<Connection>({ state: "connecting" });

export function followCluster(): () => void {
  let lastHeard = Date.now();
  connection.set({ state: "connecting" });
  return followStream("stream", {
    onEvent(type, data) {
      lastHeard = Date.now();
      if (type === "hello") connection.set({ state: "live" });
      if (["hello", "change", "event", "operation"].includes(type)) notices.emit({ type, data } as Notice);
    },
    onLost: () => connection.set({ state: "lost", lastHeard }),
  });
}

export function anyChange(notice: Notice): boolean {
  return notice.type === "change";
}

export function operationEnded(notice: Notice): boolean {
  return notice.type === "operation" && !notice.data.dry_run && notice.data.state !== "running";
}

export function hostReturned(notice: Notice): boolean {
  return notice.type === "event" && ["host-up", "shim-start"].includes(notice.data.kind);
}

export function serviceChanged(service: string): (notice: Notice) => boolean {
  return (notice) => notice.type === "change" && (notice.data.services.includes(service) || notice.data.master);
}
