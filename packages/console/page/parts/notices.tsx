// The components that all views share: error notices, panels, tables, paging links and the confirmation dialog.
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { isOutage, useAction } from "./calls.js";
import type { CallError, Loaded } from "./calls.js";
import { UNKNOWN } from "./change.js";
import { Escaped } from "./text.js";

/** `isChange` says that the failed call was a write, which may have been applied if it got no answer. */
export function Problem({ error, isChange = false }: { error: CallError | null; isChange?: boolean }) {
  if (error === null) return null;
  return (
    <p class="notice bad" role="alert">
      <Escaped text={error.message} />{" "}
      {isChange && UNKNOWN.includes(error.code) && "The change may have been made all the same. "}
      {error.code === "UNAVAILABLE" && "The Cluster view says what is wrong. "}
      <code>{error.code}</code>
    </p>
  );
}

export function Empty({ children }: { children: ComponentChildren }) {
  return <p class="empty">{children}</p>;
}

/** Shows loaded data. It stays as it was after an error, which stands above it, or in the page's bar if an outage. */
export function Await<Data>({
  children,
  of,
}: {
  of: Loaded<Data>;
  children: (data: Data) => ComponentChildren;
}) {
  const { data, error } = of;
  if (data === undefined) return error === null ? <Empty>Loading…</Empty> : <Problem error={error} />;
  return (
    <>
      <Problem error={isOutage(error) ? null : error} />
      {children(data)}
    </>
  );
}

export function Panel({
  actions,
  children,
  title,
}: {
  title: ComponentChildren;
  actions?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <section class="panel">
      <div class="bar">
        <h2 class="grow">{title}</h2>
        {actions}
      </div>
      {children}
    </section>
  );
}

/** Each heading may be followed by the classes of its column, as in "Size|number". */
export function Table({ children, headings }: { headings: readonly string[]; children: ComponentChildren }) {
  return (
    <table onKeyDown={moveBetweenRows}>
      <thead>
        <tr>
          {headings.map((heading) => {
            const [label = "", classes] = heading.split("|");
            return (
              <th key={heading} scope="col" class={classes}>
                {label === "" ? <span class="unseen">Actions</span> : label}
              </th>
            );
          })}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  );
}

/** The arrow keys move the focus to the link or button in the next row. */
function moveBetweenRows(event: KeyboardEvent): void {
  const row = (event.target as Element).closest("tr");
  const next =
    event.key === "ArrowDown"
      ? row?.nextElementSibling
      : event.key === "ArrowUp"
        ? row?.previousElementSibling
        : null;
  const target = next?.querySelector<HTMLElement>("a, button");
  if (target === null || target === undefined) return;
  event.preventDefault();
  target.focus();
}

export function Facts({ of }: { of: Readonly<Record<string, ComponentChildren>> }) {
  return (
    <dl class="facts">
      {Object.entries(of).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Links to the first and the next page. Null leaves a link out. The browser's Back leads to the previous page. */
export function Pager({
  first,
  next,
  labels = ["First page", "Next page"],
}: {
  first: string | null;
  next: string | null;
  labels?: readonly [string, string];
}) {
  if (first === null && next === null) return null;
  return (
    <div class="bar">
      <span class="grow" />
      {[first, next].map(
        (href, at) =>
          href !== null && (
            <a key={at} class="button" href={href}>
              {labels[at]}
            </a>
          ),
      )}
    </div>
  );
}

/** A command to type in a shell. A click selects all of it, and a line never breaks inside a flag. */
export function Command({ children }: { children: string }) {
  return (
    <code class="command">
      {children.split(/(--\S*)/).map((piece, at) => (at % 2 === 0 ? piece : <span>{piece}</span>))}
    </code>
  );
}

export interface Question {
  readonly title: ComponentChildren;
  readonly children?: ComponentChildren;
  /** The label of the button that runs `act`, or null while the dialog is still being prepared. */
  readonly verb: string | null;
  readonly isDangerous?: boolean;
  readonly act: () => Promise<unknown>;
  readonly onClose: () => void;
}

/** Asks before a change, and stays open to show the change's error. The focus starts on Cancel. */
export function Confirm({ act, children, isDangerous = false, onClose, title, verb }: Question) {
  const dialog = useRef<HTMLDialogElement>(null);
  const { error, isBusy, run } = useAction();
  const close = (): void => dialog.current?.close();
  useEffect(() => dialog.current?.showModal(), []);
  // A change that has been sent cannot be cancelled, so the dialog stays open until it can show the outcome.
  useEffect(() => {
    // Otherwise it closes when the browser's Back leaves the view that it belongs to.
    if (!isBusy) addEventListener("hashchange", close);
    return () => removeEventListener("hashchange", close);
  }, [isBusy]);
  return (
    <dialog
      ref={dialog}
      onClose={onClose}
      onCancel={(event) => isBusy && event.preventDefault()}
      aria-labelledby="question"
    >
      <h2 id="question">{title}</h2>
      {children}
      <Problem error={error} isChange />
      <div class="bar">
        <span class="grow" />
        <button onClick={close} disabled={isBusy} autofocus>
          Cancel
        </button>
        {verb !== null && error?.code !== "CONFLICT" && (
          <button
            class={isDangerous ? "danger" : "primary"}
            disabled={isBusy}
            onClick={() => run(() => act().then(close))}
          >
            {verb}
          </button>
        )}
      </div>
    </dialog>
  );
}

/** Returns a form's submit handler, which passes the form's fields to `act` and keeps the browser on the page. */
export function onSubmit(
  act: (fields: Readonly<Record<string, string | undefined>>) => void,
): (event: Event) => void {
  return (event) => {
    event.preventDefault();
    act(Object.fromEntries(new FormData(event.target as HTMLFormElement)) as Record<string, string>);
  };
}
