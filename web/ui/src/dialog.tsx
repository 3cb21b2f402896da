// Menus, and the dialogs that ask before anything is done.
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";

interface DialogProps {
  title: string;
  verb: string; // on the button that does it
  danger?: boolean;
  onYes: (fields: Record<string, string>) => void;
  onClose: () => void;
  children: ComponentChildren;
}

// Dialog is a modal form. Unless it has a field, the focus is on the way out, so that a second Enter does nothing.
export function Dialog({ title, verb, danger, onYes, onClose, children }: DialogProps) {
  const self = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => self.current!.showModal(), []);
  const submit = (e: SubmitEvent) => onYes(Object.fromEntries(new FormData(e.currentTarget as HTMLFormElement)) as Record<string, string>);
  return (
    <dialog ref={self} aria-labelledby={id} onClose={onClose} onKeyDown={(e) => e.stopPropagation()}>
      <form method="dialog" autocomplete="off" onSubmit={submit}>
        <h2 id={id}>{title}</h2>
        {children}
        <div class="row end">
          <button type="button" onClick={() => self.current!.close()}>Go back</button>
          {/* The second click of a double click that has opened the dialog is no answer. */}
          <button class={danger ? "main danger" : "main"} onClick={(e) => e.detail > 1 && e.preventDefault()}>{verb}</button>
        </div>
      </form>
    </dialog>
  );
}

// Ask is a button for what cannot be undone. Its children say what will happen.
export function Ask({ verb, of, danger, onYes, children }: { verb: string; of: string; danger?: boolean; onYes: () => void; children: ComponentChildren }) {
  const [open, show] = useState(false);
  return (
    <>
      <button class={danger ? "danger" : ""} aria-haspopup="dialog" onClick={() => show(true)}>{verb}</button>
      {open && <Dialog title={`${verb} ${of}`} verb={verb} danger={danger} onYes={onYes} onClose={() => show(false)}><p>{children}</p></Dialog>}
    </>
  );
}

// Menu is a button with a list of choices. Arrows move in it, and Escape closes it.
export function Menu<T extends string>({ name, items, onChoice }: { name: string; items: T[]; onChoice: (item: T) => void }) {
  const [open, show] = useState(false);
  const self = useRef<HTMLDivElement>(null);
  const buttons = () => [...self.current!.querySelectorAll("button")];
  useLayoutEffect(() => void (open && buttons()[1]?.focus()), [open]);
  const close = () => (buttons()[0]!.focus(), show(false));
  const key = (e: KeyboardEvent) => {
    const choices = buttons().slice(1);
    const by = { ArrowDown: 1, ArrowUp: -1 }[e.key];
    if (by) {
      e.preventDefault();
      show(true);
      choices.at((choices.indexOf(e.target as HTMLButtonElement) + by) % choices.length)?.focus();
    } else if (e.key === "Escape") {
      close();
    }
  };
  // Safari gives a clicked button no focus, so the menu would close before the click.
  const keepFocus = (e: MouseEvent) => open && e.preventDefault();
  return (
    <div class="menu" ref={self} onKeyDown={key} onMouseDown={keepFocus} onFocusOut={(e) => self.current?.contains(e.relatedTarget as Node) || show(false)}>
      <button aria-haspopup="menu" aria-expanded={open} onClick={() => (open ? close() : show(true))}>{name}</button>
      {open && (
        <div role="menu" aria-label={name}>
          {items.map((item) => <button key={item} role="menuitem" tabIndex={-1} onClick={() => (close(), onChoice(item))}>{item}</button>)}
        </div>
      )}
    </div>
  );
}
