import { useLayoutEffect, useRef } from "preact/hooks";

import { ChangeOutput } from "../components/failures";
import { useStore } from "../lib/store";
import { type Dialog, dialog, titleOf } from "./action";
import { Confirmation } from "./confirm";
import { OperationProgress } from "./progress";

function Content({ content, onClose }: { content: Dialog; onClose: () => void }) {
  if ("action" in content) return <Confirmation {...content} onClose={onClose} />;
  if ("operation" in content) {
    return <OperationProgress id={content.operation} origin={content.origin} onClose={onClose} />;
  }
  return (
    <>
      <div class="dialog-body"><ChangeOutput change={content.change} onLeave={onClose} /></div>
      <div class="dialog-footer"><button class="primary" autofocus onClick={onClose}>Close</button></div>
    </>
  );
}

function OpenDialog({ content }: { content: Dialog }) {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    element.current?.showModal();
    return () => dialog.set(null);
  }, []);
  // Closing the element, not just removing it, returns the focus to the button that opened it.
  const close = () => element.current?.close();
  return (
    <dialog ref={element} aria-labelledby="dialog-title" onClose={() => dialog.set(null)}>
      <h2 id="dialog-title">{"action" in content ? titleOf(content.action) : content.title}</h2>
      <Content content={content} onClose={close} />
    </dialog>
  );
}

export function ActionDialog() {
  const content = useStore(dialog);
  return content && <OpenDialog content={content} />;
}
