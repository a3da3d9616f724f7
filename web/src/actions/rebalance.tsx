// The button that evens out the hosts. Its dialog shows the dry run first.
import type { Action } from "./action";
import { ActionButton } from "./button";

const REBALANCE: Action = {
  verb: "Rebalance",
  target: "the hosts",
  path: "cluster/rebalance",
  options: {},
  fields: [],
};

export function RebalanceButton() {
  return <ActionButton action={REBALANCE} />;
}
