// The components that all views share: error notices, panels, tables, paging links and the confirmation dialog.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { isOutage, useAction } from "./calls.js";
import type { CallError, Loaded } from "./calls.js";
import { doubts } from "./change.js";
import { fromText, toLossyText } from "./bytes.js";
import { hrefOf } from "./route.js";
import type { Params } from "./route.js";
import { shared } from "./shared.js";
import { Escaped, Text } from "./text.js";

export function Problem({ error }: { error: CallError | null }) {
  if (error === null) return null;
  return (
    <p class="notice bad" role="alert">
      <Escaped text={error.message} />{" "}
      {error.code === "UNAVAILABLE" && "The Cluster view says what is wrong. "}
      <code>{error.code}</code>
    </p>
  );
}

/** Says what has become of the changes whose replies were lost. */
export function Doubts() {
  const all = doubts.use();
  return (
    <div class="doubts" role="status">
      {all.map(({ finding, what }, at) => (
        <p class={finding === true ? "notice good" : "notice warn"}>
          <span class="grow">
            <strong>{finding === true ? "Saved" : finding === false ? "Not saved" : "Not known"}:</strong>{" "}
            <Text bytes={what} />.{" "}
            {finding ?? "No answer came. The page looks as soon as the node answers again."}
          </span>
          {finding !== null && <button onClick={() => doubts.set(all.toSpliced(at, 1))}>Dismiss</button>}
        </p>
      ))}
    </div>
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
      <Problem error={isOutage(error?.code) ? null : error} />
      {children(data)}
    </>
  );
}

interface PanelProps {
  readonly title: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** The link that closes a panel which a click has opened. */
  readonly closed?: string;
  /** What a click has asked this panel for. The panel comes into view whenever that changes. */
  readonly asked?: string | undefined;
  readonly children: ComponentChildren;
}

export function Panel({ actions, children, closed, asked = closed && "opened", title }: PanelProps) {
  const head = useRef<HTMLDivElement>(null);
  useEffect(() => void (asked && head.current?.scrollIntoView({ block: "nearest" })), [asked]);
  return (
    <section class="panel">
      <div class="bar" ref={head}>
        <h2 class="grow">{title}</h2>
        {actions}
        {closed !== undefined && (
          <a class="button" href={closed}>
            Close
          </a>
        )}
      </div>
      {children}
    </section>
  );
}

/** The title of one stream or queue, with a link back to the list. */
export function Crumbs({ children, list }: { list: "Streams" | "Queues"; children: ComponentChildren }) {
  return (
    <span class="path">
      <a href={hrefOf(list.toLowerCase())}>{list}</a>
      <span class="mono">{children}</span>
    </span>
  );
}

interface SearchProps {
  readonly label: string;
  /** This and `typed` are byte strings. */
  readonly value?: string;
  readonly onSearch: (typed: string) => void;
  readonly children?: ComponentChildren;
}

export function Search({ children, label, onSearch, value = "" }: SearchProps) {
  // The field follows `value` without being replaced, so that it keeps the focus.
  const form = useRef<HTMLFormElement>(null);
  useEffect(() => form.current?.reset(), [value]);
  return (
    <form
      ref={form}
      class={children ? "bar" : undefined}
      role="search"
      onSubmit={onSubmit(({ typed = "" }) => onSearch(fromText(typed)))}
    >
      <input
        name="typed"
        type="search"
        defaultValue={toLossyText(value)}
        aria-label={label}
        placeholder={label}
        spellcheck={false}
      />
      {children}
    </form>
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

interface PagerProps {
  readonly view: string;
  readonly params: Params;
  /** The parameter that holds a page's cursor. */
  readonly by: string;
  /** The next page's cursor, or null on the last page. */
  readonly next: string | number | null;
  readonly labels?: readonly [first: string, next: string];
}

/** Links to the first and the next page. The browser's Back leads to the previous page. */
export function Pager({ by, labels = ["First page", "Next page"], next, params, view }: PagerProps) {
  const link = (label: string, cursor: string) => (
    <a class="button" href={hrefOf(view, { ...params, [by]: cursor })}>
      {label}
    </a>
  );
  if (!params[by] && next === null) return null;
  return (
    <div class="bar">
      <span class="grow" />
      {params[by] && link(labels[0], "")}
      {next !== null && link(labels[1], String(next))}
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

/** The open dialog. It belongs to the page, so it keeps what the user has seen and typed while the view changes. */
export const question = shared<ComponentChildren>(null);
export const ask = question.set;

interface Question {
  readonly title: ComponentChildren;
  readonly children?: ComponentChildren;
  /** The label of the button that runs `act`, or null while the dialog is still being prepared. */
  readonly verb: string | null;
  readonly isDangerous?: boolean;
  /** The dialog stays open if this resolves with false. */
  readonly act: () => Promise<unknown>;
  readonly onDone?: () => void;
}

/** Asks before a change, and stays open to show the change's error. The focus starts on Cancel. */
export function Confirm({ act, children, isDangerous = false, onDone, title, verb }: Question) {
  const dialog = useRef<HTMLDialogElement>(null);
  const { error, isBusy, run } = useAction();
  const [hasActed, setActed] = useState(false);
  const close = (): void => dialog.current?.close();
  const confirm = (): void => {
    setActed(true);
    run(act, () => (close(), onDone?.()));
  };
  useEffect(() => dialog.current?.showModal(), []);
  // A change that has been sent cannot be cancelled, so the dialog stays open until it can show the outcome. Once the
  // reply is lost it may close, because the node may never return, and the page shows the doubt too.
  const isHeld = doubts.use().every(({ finding }) => finding !== null) && isBusy;
  useEffect(() => {
    // Otherwise it closes when the browser's Back leaves the view that it belongs to.
    if (!isHeld) addEventListener("hashchange", close);
    return () => removeEventListener("hashchange", close);
  }, [isHeld]);
  return (
    <dialog
      ref={dialog}
      onClose={() => ask(null)}
      onCancel={(event) => isHeld && event.preventDefault()}
      aria-labelledby="question"
    >
      <h2 id="question">{title}</h2>
      {children}
      <Problem error={error} />
      {hasActed && <Doubts />}
      <div class="bar">
        <span class="grow muted">{isBusy && "Saving…"}</span>
        <button onClick={close} disabled={isHeld} autofocus>
          {isBusy && !isHeld ? "Close" : "Cancel"}
        </button>
        {verb !== null && error?.code !== "CONFLICT" && (
          <button class={isDangerous ? "danger" : "primary"} disabled={isBusy} onClick={confirm}>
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
