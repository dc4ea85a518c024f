// The forms that edit a key's value and create a key. A value is edited as text or as hex.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { fromHex, fromText, isJson, toHex, toText } from "../parts/bytes.js";
import { CallError, useAction } from "../parts/calls.js";
import { msOf } from "../parts/format.js";
import { Panel, Problem, onSubmit } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { Difference } from "./difference.js";
import { LINE_END, asText, draftOf, drafts, saveDraft, setDraft } from "./drafts.js";
import type { Draft, Version } from "./drafts.js";
import { write } from "./write.js";

export const RECREATED =
  "The key is then created anew, without the lease or time to live that it may have had.";
const CHECKED_AT_ONCE_CHARACTERS = 10_000;
const PAUSE_MS = 600;
const NOTHING: Version = { value: "", modRevision: 0 };

/** Returns null if the draft is malformed hex. */
function bytesOf({ isHex, lineEnd, text }: Draft): string | null {
  return isHex ? fromHex(text) : fromText(text.replaceAll("\n", lineEnd ?? "\n"));
}

/** @throws {CallError} if the draft is malformed hex. */
function valueOf(draft: Draft): string {
  const value = bytesOf(draft);
  if (value === null)
    throw new CallError("INVALID_ARGUMENT", "Bytes are written as pairs of hex digits, such as 00 ff.");
  return value;
}

/** Returns a draft in hex as text, with line ends of the `chosen` kind if given. Returns null if that cannot be. */
function textOf({ text }: Draft, chosen?: string) {
  const bytes = fromHex(text);
  return bytes === null ? null : asText(chosen === undefined ? bytes : bytes.replace(LINE_END, chosen));
}

/** Checks whether the draft can be text, or could be with other line ends, and whether it is JSON. It reads it all. */
function factsOf(draft: Draft): { isText: boolean; isMixed: boolean; isJson: boolean } {
  const text = draft.isHex ? textOf(draft, "\n")?.text : draft.text;
  const isText = !draft.isHex || textOf(draft) !== null;
  return { isText, isMixed: !isText && text !== undefined, isJson: isJson(text ?? null) };
}

/** Debounces a draft: returns a short one at once, and a long one only after the typing has paused. */
function useSettled(draft: Draft): Draft {
  const settled = useRef(draft);
  const [, redraw] = useState(draft);
  const isLong = draft.text.length > CHECKED_AT_ONCE_CHARACTERS;
  if (!isLong) settled.current = draft;
  useEffect(() => {
    const timer = isLong ? setTimeout(() => redraw((settled.current = draft)), PAUSE_MS) : undefined;
    return () => clearTimeout(timer);
  }, [draft, isLong]);
  return settled.current;
}

function ValueField({ draft, name }: { name: string; draft: Draft }) {
  const { isHex, isSaving, lineEnd, text } = draft;
  const update = (changed: Partial<Draft> | null): void =>
    setDraft(name, { ...(drafts.get().get(name) ?? draft), ...changed });
  const choose = (chosen: string): void =>
    update({ ...(isHex && textOf(draft, chosen)), lineEnd: chosen, isTouched: true });
  const adoptLineEnd = (event: ClipboardEvent): void => {
    const { selectionEnd, selectionStart } = event.target as HTMLTextAreaElement;
    if (lineEnd !== null || isHex || isSaving || selectionEnd - selectionStart < text.length) return;
    const pasted = fromText(event.clipboardData?.getData("text/plain") ?? "");
    const content = asText(pasted);
    if (content === null) event.preventDefault();
    update(content ? { lineEnd: content.lineEnd } : { text: toHex(pasted), isHex: true, isTouched: true });
  };
  // A text field would give only LF to the clipboard.
  const copy = (event: ClipboardEvent): void => {
    const { selectionEnd, selectionStart } = event.target as HTMLTextAreaElement;
    if (lineEnd !== "\r\n" || selectionStart === selectionEnd) return;
    event.clipboardData?.setData(
      "text/plain",
      text.slice(selectionStart, selectionEnd).replace(LINE_END, lineEnd),
    );
    event.preventDefault();
    // Unlike a new value, this command leaves the browser's undo intact.
    if (event.type === "cut" && !isSaving) document.execCommand("delete");
  };
  const settled = useSettled(draft);
  const facts = useMemo(() => factsOf(settled), [settled]);
  const wasJson = useMemo(() => isJson(toText(draft.base.value)), [draft.base.value]);
  return (
    <>
      <label>
        {isHex ? "Value, in hex" : "Value"}
        <textarea
          rows={12}
          readOnly={isSaving}
          value={text}
          spellcheck={false}
          onCopy={copy}
          onCut={copy}
          onPaste={adoptLineEnd}
          onInput={({ currentTarget }) => update({ text: currentTarget.value, isTouched: true })}
        />
      </label>
      {(!isHex || facts.isMixed) && (
        <label class="check">
          Line ends
          <select
            value={isHex ? "" : (lineEnd ?? "\n")}
            disabled={isSaving}
            onChange={(event) => choose(event.currentTarget.value)}
          >
            {isHex && <option value="">Mixed or CR: choose one</option>}
            <option value={"\n"}>LF</option>
            <option value={"\r\n"}>CRLF</option>
          </select>
        </label>
      )}
      <label class="check">
        <input
          type="checkbox"
          checked={isHex}
          disabled={isSaving || (isHex && !facts.isText)}
          onChange={() => update(isHex ? textOf(draft) : { text: toHex(valueOf(draft)), isHex: true })}
        />
        Edit as bytes
      </label>
      {wasJson && (
        <p class="muted" role="status">
          {facts.isJson ? "The value is JSON." : "The value is no longer valid JSON."}
        </p>
      )}
    </>
  );
}

interface ButtonsProps {
  readonly draft: Draft;
  readonly verb: string;
  readonly isBlocked?: boolean;
  readonly onDiscard: () => void;
}

function Buttons({ draft: { isSaving }, isBlocked = false, onDiscard, verb }: ButtonsProps) {
  return (
    <div class="bar">
      <button class="primary" disabled={isSaving || isBlocked}>
        {isSaving ? "Saving…" : verb}
      </button>
      <button type="button" disabled={isSaving} onClick={onDiscard}>
        Discard
      </button>
    </div>
  );
}

interface EditorProps {
  readonly name: string;
  readonly draft: Draft;
  /** Null if the key does not exist, and undefined while the node has not said. */
  readonly current: Version | null | undefined;
}

/** Saves only over a version that the user has seen. After a conflict, it shows the draft and the other change. */
export function Editor({ current, draft, name }: EditorProps) {
  const { error, run } = useAction();
  const theirs = current === undefined ? draft.base : (current ?? NOTHING);
  const hasConflict = theirs.modRevision !== draft.base.modRevision && !draft.isSaving;
  const save = () => saveDraft(name, draft, () => write(name, valueOf(draft), draft.base.modRevision));
  return (
    <form class="form" onSubmit={onSubmit(() => run(save))}>
      <ValueField name={name} draft={draft} />
      <Buttons draft={draft} verb="Save" isBlocked={hasConflict} onDiscard={() => setDraft(name, null)} />
      {hasConflict && (
        <div class="notice warn" role="alert">
          <p>
            {current === null ? "This key has expired or been deleted" : "Somebody has changed this key"}{" "}
            while you were editing it. Copy what you need from the change, and then continue.
          </p>
          {current === null && <p>{RECREATED}</p>}
          <Difference from={draft.base.value} to={theirs.value} />
          <button type="button" onClick={() => setDraft(name, { ...draft, base: theirs })}>
            Continue with my text
          </button>
        </div>
      )}
      <Problem error={error?.code === "CONFLICT" ? null : error} />
    </form>
  );
}

export function NewKey({ here }: { here: Params }) {
  const { error, run } = useAction();
  const draft = drafts.use().get("") ?? draftOf(NOTHING);
  const typed = { key: draft.key ?? toText(here["prefix"] ?? "") ?? "", ttl: draft.ttl };
  const key = fromText(typed.key);
  const field = (name: "key" | "ttl") => ({
    value: typed[name],
    readOnly: draft.isSaving,
    onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
      setDraft("", { ...draft, [name]: currentTarget.value, isTouched: true }),
  });
  const create = async (): Promise<boolean> => {
    const ttlMs = msOf(draft.ttl);
    if (draft.ttl !== "" && !(ttlMs > 0))
      throw new CallError("INVALID_ARGUMENT", "A time to live is a number of seconds above 0.");
    return saveDraft("", { ...draft, ...typed }, () => write(key, valueOf(draft), 0, ttlMs));
  };
  return (
    <Panel title="New key" closed={hrefOf("keys", here)}>
      <form class="form" onSubmit={onSubmit(() => run(create, () => go("keys", { ...here, key })))}>
        <label>
          Key
          <input class="mono" required spellcheck={false} autocapitalize="off" {...field("key")} />
        </label>
        <ValueField name="" draft={draft} />
        <label>
          Time to live, in seconds
          <input inputMode="decimal" placeholder="None" {...field("ttl")} />
        </label>
        <Buttons draft={draft} verb="Create" onDiscard={() => (setDraft("", null), go("keys", here))} />
        <Problem error={error} />
      </form>
    </Panel>
  );
}
