// A command for the user's shell, with a button that copies it.
import { useState } from "preact/hooks";

import { Icon } from "./icon";

export function Command({ intro, command }: { intro: string; command: string }) {
  const [copied, setCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(command);
    setCopied(true);
  };
  return (
    <span class="next-command">
      <span class="muted">{intro}</span>
      <code>{command}</code>
      {/* Browsers offer the clipboard only over HTTPS and on loopback. */}
      {isSecureContext && (
        <button class="plain small" aria-label={`Copy ${command}`} title="Copy" onBlur={() => setCopied(false)}
          onClick={() => void copy().catch(() => undefined)}>
          <Icon name={copied ? "good" : "copy"} />
        </button>
      )}
    </span>
  );
}
