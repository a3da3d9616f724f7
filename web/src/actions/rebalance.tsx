// The button that evens out the hosts. Its dialog shows the dry run first.
import type { Action } from "./action";
import { ActionButton } from "./button";

const REBALANCE: Action = {
  verb: "Rebalance",
  target: "the hosts",
  path: "cluster/rebalance",
  options: {},
  fields: [],
  effect: "Stateful and pinned instances stay where they are.",
};

export function RebalanceButton() {
  return <ActionButton action={REBALANCE} />;
}
