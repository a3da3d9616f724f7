// The output of an instance, a service or a host: live, or of a time range. The hosts do the search.
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";

import { get, messageOf, url } from "../api/client";
import { anyChange, hostReturned, notices, serviceChanged } from "../api/live";
import { useResource } from "../api/resource";
import { followStream } from "../api/stream";
import type { JournalEvent, LogLine, Progress } from "../api/types";
import { day, integer, plural, progressText, timeOfDay } from "../lib/format";
import { LogBuffer, type LogRow, MAX_LINES, newestOfEach } from "../lib/log_buffer";
import { useParameter } from "../lib/route";
import { versionMarks, withMarks } from "../lib/versions";
import { Checkbox, Search, useAfterTyping } from "./controls";
import { Callout, Card, Empty } from "./layout";
import { RangePicker, useRange } from "./range";

const REDRAW_MS = 150;
const MINUTE_MS = 60_000;
const INITIAL_LINES = 200;
const FOLDED_LENGTH = 2000;
const AT_END_PIXELS = 24;
/** The master needs threads for each instance, so a page does not open a larger log by itself. */
export const MAX_INSTANCES_UNASKED = 20;

interface Log {
  /** Undefined until the master has answered. */
  rows?: LogRow[];
  /** Why it is not live. */
  problem?: string;
  /** Why a search or a range may lack lines. */
  gaps?: string;
  isCut?: boolean;
}
type LogQuery = Record<string, string | number | undefined>;
type OnLog = (changed: Log) => void;

function followLog(path: string, buffer: LogBuffer, onLog: OnLog): () => void {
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

async function readLog(query: LogQuery, most: number, buffer: LogBuffer, signal: AbortSignal): Promise<Log> {
  try {
    const path = url("logs", { ...query, lines: most + 1 });
    const { lines, warnings } = await get<{ lines: LogLine[]; warnings: string[] }>(path, signal);
    const { kept, isCut } = newestOfEach(lines, most);
    for (const line of kept) buffer.addLine(line);
    return { rows: buffer.snapshot(), gaps: warnings.join("\n"), isCut };
  } catch (error) {
    return { gaps: messageOf(error) };
  }
}

/**
 * A live search reads before it follows, because only a request tells when the search has ended. A stream covers only
 * the instances that existed when it was opened, so a new `placement` opens it again.
 */
function useLog(query: LogQuery, most: number, live: boolean, placement: string): Log {
  const [log, setLog] = useState<Log>({});
  // A search that has missed a host is repeated when one returns.
  const [attempt, setAttempt] = useState(0);
  useEffect(() => notices.subscribe((notice) => {
    if (log.gaps && hostReturned(notice)) setAttempt((previous) => previous + 1);
  }), [log.gaps]);
  useEffect(() => {
    setLog({});
    const abort = new AbortController();
    const buffer = new LogBuffer();
    const onLog: OnLog = (changed) => setLog((previous) => ({ ...previous, ...changed }));
    const follow = () => {
      const path = url("logs", { ...query, lines: Math.min(INITIAL_LINES, most), follow: true });
      abort.signal.addEventListener("abort", followLog(path, buffer, onLog));
    };
    if (live && !query.grep) follow();
    else {
      void readLog(query, most, buffer, abort.signal).then((read) => {
        if (abort.signal.aborted) return;
        onLog(read);
        if (live) follow();
      });
    }
    return () => abort.abort();
  }, [url("logs", query), most, live, placement, attempt]);
  return log;
}

function LongText({ text }: { text: string }) {
  const [open, setOpen] = useState(false);
  return (
    <span class="text">
      {open ? text : `${text.slice(0, FOLDED_LENGTH)}…`}
      <button class="small" aria-expanded={open} onClick={() => setOpen(!open)}>
        {open ? "Show less" : "Show the whole line"}
      </button>
    </span>
  );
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
        {text.length > FOLDED_LENGTH ? <LongText text={text} /> : <span class="text">{text}</span>}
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
  const grep = useAfterTyping(search.trim());
  const live = !range.since && !range.until;
  const share = Math.ceil(MAX_LINES / Math.max(instances, 1));
  const query = { ...subject, ...range, grep };
  const path = url("logs", query);
  const { rows, problem, gaps, isCut } = useLog(query, share, live, placement);
  // While the user reads older lines, the view keeps them, even if the buffer drops them.
  const [frozen, setFrozen] = useState<LogRow[] | null>(null);
  const view = useRef<HTMLDivElement>(null);
  const source = frozen ?? rows;
  const marks = useVersionMarks(subject, grep ? undefined : source, range.until);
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
  const limit = live ? `Up to ${integer(MAX_LINES)} lines` : `The last ${plural(share, "line")} of each instance`;
  const tools = (
    <>
      {live && <Checkbox checked={!frozen} onChange={(on) => setFrozen(on ? null : rows ?? [])}>Follow</Checkbox>}
      <RangePicker unlimited="Live" />
      <Search label="Search logs" value={search} onInput={setSearch} />
    </>
  );
  const none = grep ? "No line matches" : live ? "No lines yet" : "No lines in this range";
  const empty = gaps ? `${none} in the logs that were read.` : `${none}.`;
  const waiting = grep ? "Searching…" : "Loading…";
  return (
    <Card title="Logs" note={frozen ? `Paused, ${integer(unseen)} new` : limit} tools={tools}>
      {problem && <Callout tone="warn"><strong>The log is not live.</strong> {problem}</Callout>}
      {gaps && <Callout tone="warn"><strong>The log is incomplete.</strong> {gaps}</Callout>}
      {isCut && <Callout tone="info"><strong>Older lines are left out.</strong> Narrow the range to see them.</Callout>}
      <div class="output log" ref={view} role="log" aria-live="off" aria-label="Log lines" tabIndex={0}
        style={{ "--source-width": `${longestName}ch` }} onScroll={onScroll}>
        {elements.length ? elements : <p class="muted">{rows ? empty : !problem && !gaps && waiting}</p>}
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
