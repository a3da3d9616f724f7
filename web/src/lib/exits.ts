// How processes and operations ended.
import type { Exit, Failure, JournalEvent, OperationResult } from "../api/types";
import { duration, signalName } from "./format";

export function exitText({ exit_status, signal, core, stopped_for, uptime = 0 }: Exit): string {
  const cause = typeof signal === "number"
    ? `Killed by ${signalName(signal)}`
    : typeof exit_status === "number" ? `Exited with status ${exit_status}` : "Exited";
  const reason = stopped_for ? ` (${stopped_for})` : "";
  return `${cause} after ${uptime < 1000 ? `${uptime} ms` : duration(uptime)}${reason}${core ? ", core dumped" : ""}`;
}

/** Empty without a core. If the host keeps its cores elsewhere, the command says how to get this one. */
export function fetchCoreCommand(instance: string, { core, core_file: path }: Exit, host = ""): string {
  if (!core) return "";
  const name = path?.split("/").at(-1) ?? "";
  // The name comes from a host and ends up in a shell. Without it, the command fetches the newest core.
  const option = (key: string, value: string) => (/^\w[\w.+-]*$/.test(value) ? ` --${key} ${value}` : "");
  return `clusterctl cores ${instance} --fetch .${option("core", name)}${option("host", host)}`;
}

function isFailure({ kind, alert, reason, exit }: JournalEvent): boolean {
  return kind === "failed" || reason === "crash" || Boolean(alert ?? exit?.stopped_for);
}

/**
 * The newest failure of each instance among the events of a change to `version`, which may be empty. A rollback also
 * stops healthy processes, so an exit that was asked for counts only if nothing else failed.
 */
export function failuresAmong(events: JournalEvent[], version: string): Failure[] {
  const exits = events.filter((event) => event.exit && (!version || event.version === version));
  const failed = exits.filter(isFailure);
  const newest = new Map<string, Failure>();
  for (const { service = "", index = 0, host, exit = null } of failed.length ? failed : exits) {
    newest.set(`${index} ${host}`, { instance: `${service}/${index}`, host, problem: "", exit });
  }
  return [...newest.values()];
}

/** A drain lists a failure both for itself and for the service. */
export function failuresOf(result: OperationResult): Failure[] {
  const failures = [result, ...(result.services ?? [])].flatMap((part) => part.failures ?? []);
  return [...new Map(failures.map((failure) => [`${failure.instance} ${failure.host}`, failure])).values()];
}
