// What failed processes wrote before they ended.
import { url } from "../api/client";
import { useResource } from "../api/resource";
import type { Exit, Failure, HistoryEntry, JournalEvent } from "../api/types";
import { exitText, failuresAmong, fetchCoreCommand } from "../lib/exits";
import { plural } from "../lib/format";
import { href } from "../lib/route";
import { Command } from "./command";
import { Callout, Loaded } from "./layout";

const FAILURES_SHOWN = 3;
const CLOCK_SLACK_MS = 2000; // the history has the operator's times, and a journal those of its host

interface ExitProps {
  instance: string;
  exit: Exit;
  name: string;
  /** Set if the instance has left that host since. */
  formerHost?: string;
}

export function ExitOutput({ instance, exit, name, formerHost }: ExitProps) {
  const fetchCore = fetchCoreCommand(instance, exit, formerHost);
  return (
    <>
      {/* The reversed column starts scrolled to the last line. */}
      <div class="output last-output" tabIndex={0} role="group" aria-label={name}>
        {exit.last_lines?.length
          ? <pre>{exit.last_lines.join("\n")}</pre>
          : <p class="muted">The process wrote nothing.</p>}
      </div>
      {fetchCore && <p class="fetch-core"><Command intro="Fetch the core (needs SSH):" command={fetchCore} /></p>}
    </>
  );
}

/** `cause` is the text above the list, which often describes the first failure. */
export function Failures({ failures, cause }: { failures: Failure[]; cause?: string | null }) {
  return (
    <>
      {failures.slice(0, FAILURES_SHOWN).map(({ instance, host, problem, health_answer: answer, exit }) => (
        <div key={`${instance} ${host}`} class="failed-instance">
          {cause?.startsWith(`${instance} on ${host}: `)
            ? exit && <h3>Last output of {instance}</h3>
            : <p><strong>{instance}</strong> on {host}: {problem || (exit && exitText(exit))}</p>}
          {answer && !problem.includes(answer) && <p class="muted">Health check: {answer}</p>}
          {exit && <ExitOutput instance={instance} exit={exit} name={`Last output of ${instance} on ${host}`} />}
        </div>
      ))}
      {failures.length > FAILURES_SHOWN && (
        <p class="muted">And {plural(failures.length - FAILURES_SHOWN, "more failure")}.</p>
      )}
    </>
  );
}

/** An operation's result lasts only as long as its master, so this reads the hosts' journals. */
export function ChangeOutput({ change, onLeave }: { change: HistoryEntry; onLeave?: () => void }) {
  const { service, began, ended, to, detail } = change;
  const range = {
    since: new Date(Date.parse(began) - CLOCK_SLACK_MS).toISOString(),
    until: Date.parse(ended) > Date.parse(began) ? new Date(Date.parse(ended) + CLOCK_SLACK_MS).toISOString() : "",
  };
  const journals = useResource<{ events: JournalEvent[]; warnings: string[] }>(
    url("events", { service, ...range, limit: 5000 }));
  return (
    <>
      {detail && <p class="detail">{detail}</p>}
      <Loaded from={journals}>
        {({ events, warnings }) => {
          const failures = failuresAmong(events, to);
          return (
            <>
              {warnings.length > 0 && <Callout tone="warn">{warnings.join("\n")}</Callout>}
              <Failures failures={failures} cause={detail} />
              {failures.length === 0 && <p class="muted">The journals have no exit from the time of this change.</p>}
            </>
          );
        }}
      </Loaded>
      <p><a href={url(href("services", service, "logs"), range)} onClick={onLeave}>Show the logs of that time</a></p>
    </>
  );
}
