// Whether the cluster can lose any one host, and any one zone.
import type { HostLoss, ZoneLoss } from "../api/types";
import { bytes, integer, listed } from "../lib/format";
import { Callout } from "./layout";
import { HostLink } from "./values";

const MOST_SHOWN = 10;

function Cost({ of }: { of: { stuck: string[]; overcommitted: string[]; without_failover?: string[] } }) {
  const { stuck, overcommitted, without_failover: down = [] } = of;
  return (
    <>
      {stuck.length > 0 && ` no host could take ${listed(stuck)}.`}
      {overcommitted.length > 0 && ` ${listed(overcommitted)} would overcommit a host's memory.`}
      {down.length > 0 && ` ${listed(down)} would be down, for lack of failover.`}
    </>
  );
}

function More({ total }: { total: number }) {
  return total > MOST_SHOWN ? <div>And {integer(total - MOST_SHOWN)} more.</div> : null;
}

export function HostLossAnswer({ loss }: { loss: HostLoss }) {
  if (loss.can_lose_any_host) {
    return (
      <Callout tone="good">
        <strong>There is room to lose any one host.</strong> The others can take the instances that have{" "}
        <code>failover</code>. Instances without it are not replaced.
      </Callout>
    );
  }
  return (
    <Callout tone="warn">
      <strong>Not every host can be lost.</strong>
      {loss.critical_hosts.slice(0, MOST_SHOWN).map((one) => (
        <div key={one.host}>Without <HostLink host={one.host} />:<Cost of={one} /></div>
      ))}
      <More total={loss.critical_hosts.length} />
    </Callout>
  );
}

/** `zones` are the values of one label. */
function LabelAnswer({ label, zones }: { label: string; zones: ZoneLoss[] }) {
  const critical = zones.filter((zone) => !zone.can_be_lost);
  const braking = zones.filter((zone) => zone.sets_brake).map((zone) => zone.value);
  return (
    <Callout tone={critical.length > 0 ? "warn" : "good"}>
      <strong>
        {critical.length > 0 ? `Not every ${label} can be lost.` : `There is room to lose any one ${label}.`}
      </strong>
      {critical.slice(0, MOST_SHOWN).map((zone) => (
        <div key={zone.value}>
          Without {label} {zone.value}:
          {zone.unplaced_memory > 0 && ` ${bytes(zone.unplaced_memory)} would lack room;`}
          <Cost of={zone} />
        </div>
      ))}
      <More total={critical.length} />
      {braking.length > 0 && (
        <div>Losing {label} {listed(braking)} would set the brake, so failover would wait for you.</div>
      )}
    </Callout>
  );
}

export function ZoneLossAnswer({ zones }: { zones: ZoneLoss[] }) {
  const labels = [...new Set(zones.map((zone) => zone.label))];
  return (
    <>
      {labels.map((label) => (
        <LabelAnswer key={label} label={label} zones={zones.filter((zone) => zone.label === label)} />
      ))}
    </>
  );
}
