import type { TimelineEntry } from "../api/types";
import { Checkbox, Pager, Search, useAfterTyping } from "../components/controls";
import { EntryKind, EntryMark, entryTone, useTimeline } from "../components/events";
import { Icon } from "../components/icon";
import { Callout, Card, Empty, Loaded, PageHeader } from "../components/layout";
import { RangePicker, useRange } from "../components/range";
import { HostLink, SubjectLink } from "../components/values";
import { day, dayAndTime, integer, timeOfDay } from "../lib/format";
import { href, useOffset, useParameter } from "../lib/route";

const PAGE_SIZE = 100;
const SHORTEST_SPAN_MS = 60_000;
const DAY_MS = 86_400_000;
const LANES: [string, TimelineEntry["category"][]][] = [
  ["Changes", ["change"]],
  ["Instances", ["instance"]],
  ["Hosts", ["host", "master"]],
  ["Failovers", ["failover"]],
];

/** The listed entries on a time axis, which shows what happened together. */
function Lanes({ entries }: { entries: TimelineEntry[] }) {
  const times = entries.map(({ at }) => Date.parse(at));
  const end = Math.max(...times);
  const span = Math.max(end - Math.min(...times), SHORTEST_SPAN_MS);
  const tick = (time: number) => (span > DAY_MS ? new Date(time).toDateString().slice(4, 10) : timeOfDay(time));
  return (
    <div class="lanes" aria-hidden="true">
      {LANES.map(([name, categories]) => (
        <div key={name}>
          <span>{name}</span>
          <div class="lane">
            {entries.filter(({ category }) => categories.includes(category)).reverse().map((entry) => (
              <span key={entry.id} class={`mark ${entryTone(entry)} ${entry.severity}-rank`}
                title={`${timeOfDay(entry.at)} ${entry.text}`}
                style={{ left: `${100 - ((end - Date.parse(entry.at)) / span) * 100}%` }}>
                <Icon name={entryTone(entry)} />
              </span>
            ))}
          </div>
        </div>
      ))}
      <div>
        <span />
        <div class="spread">{[1, 0.5, 0].map((back) => <span key={back}>{tick(end - back * span)}</span>)}</div>
      </div>
    </div>
  );
}

function Day({ name, entries }: { name: string; entries: TimelineEntry[] }) {
  const timeText = (time: string) => (day(time) === name ? timeOfDay(time) : dayAndTime(time));
  return (
    <>
      <h3 class="day">{name}</h3>
      <ul class="timeline">
        {entries.map((entry) => (
          <li key={entry.id}>
            <time class="muted" dateTime={entry.at}>{timeOfDay(entry.at)}</time>
            <EntryMark entry={entry} />
            <span><EntryKind entry={entry} /></span>
            <span class="subject">
              <SubjectLink of={entry} />
              {entry.service && entry.host && <span class="muted"> on <HostLink host={entry.host} /></span>}
            </span>
            <span class="text muted">
              {entry.text}
              {entry.count > 1 && `; first: ${timeText(entry.first_at)}`}
            </span>
          </li>
        ))}
      </ul>
    </>
  );
}

export function TimelinePage() {
  const [q, setQ] = useParameter("q");
  const [all, setAll] = useParameter("all");
  const [service] = useParameter("service");
  const [host] = useParameter("host");
  const [offset, setOffset] = useOffset();
  const [range] = useRange();
  const typed = useAfterTyping(q);
  const timeline = useTimeline({ q: typed, all: Boolean(all), service, host, ...range, offset, limit: PAGE_SIZE });
  const scope = service || host;
  const tools = (
    <>
      <Checkbox checked={Boolean(all)} onChange={(checked) => setAll(checked ? "1" : "")}>Routine events</Checkbox>
      <RangePicker unlimited="Recent" />
      <Search label="Search events" value={q} onInput={setQ} />
    </>
  );
  return (
    <>
      <PageHeader title={scope ? `Timeline of ${scope}` : "Timeline"}>
        {scope && <a class="button" href={href("timeline")}>Show the whole cluster</a>}
      </PageHeader>
      <Card title="Events" note={timeline.data && integer(timeline.data.total)} tools={tools}>
        <Loaded from={timeline.code === "usage" ? { error: timeline.error } : timeline}>
          {(page) => (
            <>
              {page.warnings.length > 0 && <Callout tone="warn">{page.warnings.join("\n")}</Callout>}
              {page.entries.length ? <Lanes entries={page.entries} /> : <Empty>No {q && "matching "}events.</Empty>}
              {[...Map.groupBy(page.entries, ({ at }) => day(at))].map(([name, entries]) => (
                <Day key={name} name={name} entries={entries} />
              ))}
              <Pager page={page} size={PAGE_SIZE} onOffset={setOffset} />
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}
