// The output of an instance, a service or a host: live, or of a time range. The hosts do the search.
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";

import { get, messageOf, url } from "../api/client";
import { anyChange, serviceChanged } from "../api/live";
import { useResource } from "../api/resource";
import { followStream } from "../api/stream";
import type { JournalEvent, LogLine, Progress } from "../api/types";
import { day, integer, plural, progressText, timeOfDay } from "../lib/format";
import { LogBuffer, type LogRow, MAX_LINES } from "../lib/log_buffer";
import { useParameter } from "../lib/route";
import { versionMarks, withMarks } from "../lib/versions";
import { Checkbox, Search, useAfterTyping } from "./controls";
import { Callout, Card, Empty } from "./layout";
import { RangePicker, useRange } from "./range";

const REDRAW_MS = 150;
const MINUTE_MS = 60_000;
const INITIAL_LINES = 200;
const AT_END_PIXELS = 24;
/** The master needs threads for each instance, so a page does not open a larger log by itself. */
export const MAX_INSTANCES_UNASKED = 20;

interface Log {
  /** Undefined until the master has answered. */
  rows?: LogRow[];
  problem?: string;
}
type OnLog = (changed: Log) => void;

function followLog(path: string, onLog: OnLog): () => void {
  const buffer = new LogBuffer();
  let redraw: number | undefined;
  let endReason = "";
  const stop = followStream(path, {
    onOpen() {
      buffer.expectReplay();
      endReason = "";
      onLog({ rows: buffer.snapshot(), problem: "" });
    },
    onEvent(name, data) {
      if (name === "end") endReason = (data as { error?: string | null }).error ?? "";
      if (name === "line") buffer.addLine(data as LogLine);
      else if (name === "notice") buffer.addNotice(progressText(data as Progress));
      else return;
      redraw ??= setTimeout(() => {
        redraw = undefined;
        onLog({ rows: buffer.snapshot() });
      }, REDRAW_MS);
    },
    onLost: (reason) => onLog({ problem: endReason || reason }),
  });
  return () => {
    stop();
    clearTimeout(redraw);
  };
}

function readLog(path: string, onLog: OnLog): () => void {
  const abort = new AbortController();
  get<{ lines: LogLine[]; warnings: string[] }>(path, abort.signal).then(
    ({ lines, warnings }) => {
      const buffer = new LogBuffer();
      for (const line of lines) buffer.addLine(line);
      onLog({ rows: buffer.snapshot(), problem: warnings.join("\n") });
    },
    (error: unknown) => {
      if (!abort.signal.aborted) onLog({ problem: messageOf(error) });
    },
  );
  return () => abort.abort();
}

/** A stream covers only the instances that existed when it was opened, so a new `placement` opens it again. */
function useLog(path: string, live: boolean, placement: string): Log {
  const [log, setLog] = useState<Log>({});
  useEffect(() => {
    setLog({});
    return (live ? followLog : readLog)(path, (changed) => setLog((previous) => ({ ...previous, ...changed })));
  }, [path, live, placement]);
  return log;
}

/** A line has only its time of day, so a heading precedes each day, unless all lines are from today. */
function rowElements(rows: LogRow[], showInstance: boolean) {
  let shownDay = new Date().toDateString();
  return rows.flatMap(({ id, kind, instance, time, text }) => {
    const row = (
      <div key={id} class={kind}>
        <span class="when">{time && timeOfDay(time)}</span>
        {showInstance && <span class="source">{instance}</span>}
        <span class="stream">{kind === "stderr" && "err"}</span>
        <span class="text">{text}</span>
      </div>
    );
    if (!time || new Date(time).toDateString() === shownDay) return [row];
    shownDay = new Date(time).toDateString();
    return [<div key={`day ${id}`} class="notice">{day(time)}</div>, row];
  });
}

interface LogsProps {
  service?: string;
  index?: number;
  host?: string;
  instances?: number;
  /** Changes when instances come, go or move. */
  placement?: string;
}

/** A log has no versions, so they come from the journals of the same time. */
function useVersionMarks(subject: LogsProps, rows: LogRow[] | undefined, until: string): LogRow[] {
  const first = rows?.find(({ time }) => time)?.time;
  // A start precedes its first line. Whole minutes keep a busy log from repeating the request.
  const since = first && new Date((Math.floor(Date.parse(first) / MINUTE_MS) - 1) * MINUTE_MS).toISOString();
  const { data } = useResource<{ events: JournalEvent[] }>(
    since ? url("events", { ...subject, since, until, limit: 5000 }) : null,
    { on: subject.service ? serviceChanged(subject.service) : anyChange, spacingMs: 5000 });
  return useMemo(() => (since && data ? versionMarks(data.events) : []), [data, since]);
}

export function Logs({ instances = 1, placement = "", ...subject }: LogsProps) {
  const [range] = useRange();
  const [search, setSearch] = useParameter("grep");
  const grep = useAfterTyping(search);
  const live = !range.since && !range.until;
  const share = Math.ceil(MAX_LINES / Math.max(instances, 1));
  const lines = live ? Math.min(INITIAL_LINES, share) : share;
  const path = url("logs", { ...subject, ...range, grep, lines, follow: live });
  const { rows, problem } = useLog(path, live, placement);
  // While the user reads older lines, the view keeps them, even if the buffer drops them.
  const [frozen, setFrozen] = useState<LogRow[] | null>(null);
  const view = useRef<HTMLDivElement>(null);
  const source = frozen ?? rows;
  const marks = useVersionMarks(subject, source, range.until);
  const elements = useMemo(
    () => rowElements(withMarks(source ?? [], marks), subject.index === undefined), [source, marks, subject.index]);

  useLayoutEffect(() => setFrozen(null), [path, placement]);
  useLayoutEffect(() => {
    if (!frozen) view.current?.scrollTo(0, view.current.scrollHeight);
  }, [elements, frozen]);
  // A link to a time range leads here, and the card may be at the end of its page.
  useLayoutEffect(() => {
    if (range.until) view.current?.scrollIntoView({ block: "nearest" });
  }, [range.until]);

  const onScroll = ({ currentTarget: box }: { currentTarget: HTMLElement }) => {
    if (live && box.scrollHeight - box.scrollTop - box.clientHeight > AT_END_PIXELS) setFrozen(source ?? null);
  };
  const longestName = Math.max(0, ...(source ?? []).map(({ instance }) => instance.length));
  const unseen = (rows?.at(-1)?.id ?? -1) - (source?.at(-1)?.id ?? -1);
  const limit = live ? `Up to ${integer(MAX_LINES)} lines` : `The last ${plural(lines, "line")} of each instance`;
  const tools = (
    <>
      {live && <Checkbox checked={!frozen} onChange={(on) => setFrozen(on ? null : rows ?? [])}>Follow</Checkbox>}
      <RangePicker unlimited="Live" />
      <Search label="Search logs" value={search} onInput={setSearch} />
    </>
  );
  const empty = grep ? "No line matches." : live ? "No lines yet." : "No lines in this range.";
  return (
    <Card title="Logs" note={frozen ? `Paused, ${integer(unseen)} new` : limit} tools={tools}>
      {problem && (
        <Callout tone="warn"><strong>The log is {live ? "not live" : "incomplete"}.</strong> {problem}</Callout>
      )}
      <div class="output log" ref={view} role="log" aria-live="off" aria-label="Log lines" tabIndex={0}
        style={{ "--source-width": `${longestName}ch` }} onScroll={onScroll}>
        {elements.length ? elements : <p class="muted">{rows ? empty : !problem && "Loading…"}</p>}
      </div>
    </Card>
  );
}

export function ServiceLogs(props: LogsProps & { instances: number }) {
  const [asked, setAsked] = useState(false);
  if (asked || props.instances <= MAX_INSTANCES_UNASKED) return <Logs {...props} />;
  return (
    <Card title="Logs">
      <Empty>
        <button onClick={() => setAsked(true)}>Show the logs of {plural(props.instances, "instance")}</button>
      </Empty>
    </Card>
  );
}
