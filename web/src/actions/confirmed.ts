// The operations that the user has confirmed in this tab, and whose outcome they have not seen. It survives a reload.
import { Store } from "../lib/store";

const KEY = "clusterctl.confirmed";

export interface Confirmed {
  id: string;
  title: string;
}

export const confirmed = new Store(JSON.parse(sessionStorage.getItem(KEY) ?? "[]") as Confirmed[]);

function replace(all: Confirmed[]): void {
  sessionStorage.setItem(KEY, JSON.stringify(all));
  confirmed.set(all);
}

const without = (id: string) => confirmed.value.filter((one) => one.id !== id);

export function remember(operation: Confirmed): void {
  replace([...without(operation.id), operation]);
}

export function dismiss(id: string): void {
  replace(without(id));
}
