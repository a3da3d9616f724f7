// The time range of a page, which is kept in the URL.
import { useLayoutEffect, useRef } from "preact/hooks";

import { now } from "../lib/clock";
import { useParameter } from "../lib/route";

const HOUR_MS = 3_600_000;
const CUSTOM = "custom";
const PRESETS = [
  ["15m", "Last 15 minutes"], ["1h", "Last hour"], ["12h", "Last 12 hours"], ["24h", "Last 24 hours"],
  ["168h", "Last 7 days"],
] as const;

/** As the API takes them: a duration before now, a time, or empty. */
export interface Range {
  since: string;
  until: string;
}

export function useRange(): [Range, (range: Range) => void] {
  const [since, setSince] = useParameter("since");
  const [until, setUntil] = useParameter("until");
  const set = (range: Range) => {
    setSince(range.since);
    setUntil(range.until);
  };
  return [{ since, until }, set];
}

function localTime(time: string): string {
  const date = new Date(time);
  if (Number.isNaN(date.getTime())) return "";
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

interface TimeFieldProps {
  name: string;
  value: string;
  /** The field has whole seconds, and the end of a range includes its second. */
  plusMs?: number;
  onChange: (time: string) => void;
}

function TimeField({ name, value, plusMs = 0, onChange }: TimeFieldProps) {
  const field = useRef<HTMLInputElement>(null);
  // While the user types, the field is incomplete or has a year such as 0002. A render must not reset it.
  useLayoutEffect(() => {
    if (field.current && field.current !== document.activeElement) field.current.value = localTime(value);
  }, [value]);
  const commit = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    if (input.validity.valid) onChange(input.value && new Date(Date.parse(input.value) + plusMs).toISOString());
  };
  return (
    <label>
      {name}
      <input ref={field} type="datetime-local" step={1} min="2000-01-01T00:00" max="9999-01-01T00:00"
        onChange={commit} />
    </label>
  );
}

/** `unlimited` names the choice without a range. */
export function RangePicker({ unlimited }: { unlimited: string }) {
  const [range, setRange] = useRange();
  const custom = Boolean(range.until || (range.since && !PRESETS.some(([since]) => since === range.since)));
  const choose = (choice: string) => {
    const lastHour = new Date(Math.floor((now.value - HOUR_MS) / 1000) * 1000).toISOString();
    setRange({ since: choice === CUSTOM ? lastHour : choice, until: "" });
  };
  return (
    <div class="range">
      <select aria-label="Time range" value={custom ? CUSTOM : range.since}
        onChange={(event) => choose(event.currentTarget.value)}>
        <option value="">{unlimited}</option>
        {PRESETS.map(([since, name]) => <option key={since} value={since}>{name}</option>)}
        <option value={CUSTOM}>Custom</option>
      </select>
      {custom && (
        <>
          <TimeField name="From" value={range.since} onChange={(since) => since && setRange({ ...range, since })} />
          <TimeField name="To" value={range.until} plusMs={999} onChange={(until) => setRange({ ...range, until })} />
        </>
      )}
    </div>
  );
}
