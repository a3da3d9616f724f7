// The operands of an action.
import { useLayoutEffect } from "preact/hooks";

import { url } from "../api/client";
import { useReleases } from "../api/releases";
import { useResource } from "../api/resource";
import type { Host, Page } from "../api/types";
import { Callout } from "../components/layout";
import { statusLabel } from "../components/status";
import type { Field, Options } from "./action";

const DURATIONS = { "30m": "30 minutes", "1h": "1 hour", "4h": "4 hours", "12h": "12 hours", "24h": "24 hours" };

interface ChoiceProps {
  value: string;
  onChange: (value: string) => void;
}

function VersionField({ service, onlyGood, value, onChange }: ChoiceProps & { service: string; onlyGood: boolean }) {
  const { data, error, suggested } = useReleases(service);
  const releases = data?.filter(({ good }) => good || !onlyGood) ?? [];
  // An effect after the paint could replace a version that the user has just chosen.
  useLayoutEffect(() => {
    if (!onlyGood && !value && suggested) onChange(suggested);
  }, [suggested]);
  return (
    <>
      <label class="field">
        Version
        <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
          {onlyGood && <option value="">As before the last change</option>}
          {!onlyGood && !value && <option value="">Choose a version</option>}
          {releases.map(({ version, current, setback }) => (
            <option key={version} value={version}>
              {version}{current && " (deployed)"}{setback && ` (${statusLabel(setback).toLowerCase()})`}
            </option>
          ))}
        </select>
      </label>
      {error && <Callout tone="warn">{error}</Callout>}
      {data && !onlyGood && releases.length === 0 && (
        <Callout tone="warn">There is no release. Stage one with <code>clusterctl release push</code>.</Callout>
      )}
    </>
  );
}

function HostField({ service, value, onChange }: ChoiceProps & { service: string }) {
  const { data } = useResource<Page<"hosts", Host>>(url("hosts", { state: "up", allowed_for: service, limit: 5000 }));
  return (
    <label class="field">
      Destination
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        <option value="">The host with the most room</option>
        {data?.hosts.filter(({ drained }) => !drained).map(({ host }) => <option key={host}>{host}</option>)}
      </select>
    </label>
  );
}

function DurationField({ endless, value, onChange }: ChoiceProps & { endless?: string }) {
  return (
    <label class="field">
      Duration
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {Object.entries(DURATIONS).map(([duration, name]) => <option key={duration} value={duration}>{name}</option>)}
        {endless && <option value="">{endless}</option>}
      </select>
    </label>
  );
}

function CountField({ value, onChange }: ChoiceProps) {
  return (
    <label class="field">
      Instances
      <input type="number" min={1} required value={value} onInput={(event) => onChange(event.currentTarget.value)} />
    </label>
  );
}

export function isRequired(field: Field): boolean {
  return field.type === "count" || (field.type === "version" && !field.onlyGood);
}

interface FieldProps {
  field: Field;
  options: Options;
  onChange: (changed: Options) => void;
}

export function OptionField({ field, options, onChange }: FieldProps) {
  const set = (value: string) => onChange({ [field.key]: value || undefined });
  const value = options[field.key];
  switch (field.type) {
    case "version":
      return <VersionField {...field} value={String(value ?? "")} onChange={set} />;
    case "duration":
      return <DurationField endless={field.endless} value={String(value ?? "")} onChange={set} />;
    case "count":
      return <CountField value={String(value ?? "")} onChange={set} />;
    case "host":
      return <HostField service={field.service} value={String(value ?? "")} onChange={set} />;
  }
}
