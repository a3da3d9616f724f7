// The options of an action, as the master lists them.
import { useRef } from "preact/hooks";

import { login } from "../api/client";
import type { Control } from "../api/types";
import { Checkbox } from "../components/controls";
import { useStore } from "../lib/store";
import type { Action, Options } from "./action";
import { listedAction } from "./button";

/** An action that has its own warning of a loss cannot do without the option that causes it. */
export function useControls({ path, loss }: Action): Control[] {
  return listedAction(useStore(login), path)?.controls.filter((control) => !(loss && control.loss)) ?? [];
}

interface Props {
  controls: Control[];
  options: Options;
  advised: string[];
  onChange: (changed: Options) => void;
}

export function OptionControls({ controls, options, advised, onChange }: Props) {
  // A control that has been advised stays in view, although the next dry run no longer names it.
  const prominent = useRef(new Set(Object.keys(options))).current;
  for (const key of advised) prominent.add(key);
  const isShown = ({ common, key }: Control) => common || prominent.has(key);
  const boxOf = ({ key, option, label, value, excludes }: Control) => (
    <Checkbox key={key} checked={Boolean(options[key])}
      onChange={(on) => onChange({ [key]: on ? value : undefined, ...(on && excludes && { [excludes]: undefined }) })}>
      <span>{label} <code class="muted">{option}</code></span>
    </Checkbox>
  );
  const rare = controls.filter((control) => !isShown(control));
  return (
    <>
      {controls.filter(isShown).map(boxOf)}
      {rare.length > 0 && <details class="more-options"><summary>More options</summary>{rare.map(boxOf)}</details>}
    </>
  );
}
