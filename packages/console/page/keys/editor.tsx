// The forms that edit a key's value and create a key. A value is edited as text or as hex.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { fromHex, fromText, isJson, toHex, toText } from "../parts/bytes.js";
import { CallError, useAction } from "../parts/calls.js";
import { msOf } from "../parts/format.js";
import { Panel, Problem, onSubmit } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { Difference } from "./difference.js";
import { draftOf, editableText, useDraft } from "./drafts.js";
import type { Draft, Version } from "./drafts.js";
import { LINE_END, endsIn, withLineEnds } from "./line-ends.js";
import { write } from "./write.js";

export const RECREATED =
  "The key is then created anew, without the lease or time to live that it may have had.";
const CHECKED_AT_ONCE_CHARACTERS = 10_000;
const PAUSE_MS = 600;
const NOTHING: Version = { value: "", modRevision: 0 };

/** Returns null if the draft is malformed hex. */
function bytesOf({ isHex, text }: Draft): string | null {
  return isHex ? fromHex(text) : fromText(text);
}

/** @throws {CallError} if the draft is malformed hex. */
function valueOf(draft: Draft): string {
  const value = bytesOf(draft);
  if (value === null)
    throw new CallError("INVALID_ARGUMENT", "Bytes are written as pairs of hex digits, such as 00 ff.");
  return value;
}

/** Converts the draft between text and hex. Returns null if the other form cannot represent the same bytes. */
function toggled(draft: Draft): Draft | null {
  const bytes = bytesOf(draft);
  const text = bytes === null ? null : draft.isHex ? editableText(bytes) : toHex(bytes);
  return text === null ? null : { ...draft, isHex: !draft.isHex, text };
}

/** Checks whether the draft can switch between text and hex, and whether it is JSON. This reads the whole value. */
function factsOf(draft: Draft): { mayToggle: boolean; isJson: boolean } {
  const { isHex, text } = draft;
  // Every text can be shown as bytes.
  if (!isHex) return { mayToggle: true, isJson: isJson(text) };
  return { mayToggle: toggled(draft) !== null, isJson: isJson(toText(fromHex(text) ?? "")) };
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

function ValueField({
  draft,
  isBusy,
  setDraft,
}: {
  draft: Draft;
  isBusy: boolean;
  setDraft: (draft: Draft) => void;
}) {
  const { isHex, text } = draft;
  const [pasted, copied] = [useRef(""), useRef("")];
  const noteCopy = ({ currentTarget: field }: { currentTarget: HTMLTextAreaElement }): void =>
    void (copied.current = field.value.slice(field.selectionStart, field.selectionEnd));
  const shown = text.replace(LINE_END, "\n");
  /** The drafts from before changes of line ends, by what the field showed. An undo returns to one of them. */
  const earlier = useRef(new Map<string, Draft>()).current;
  const ends = new Set(endsIn(text));
  const [end = draft.lineEnd] = ends;
  const isMixed = ends.size > 1 || end === "\r";
  const lineEnd = isMixed || isHex ? draft.lineEnd : end;
  const edit = (field: HTMLTextAreaElement, { inputType }: InputEvent): void => {
    // Lines that are moved within the field come back with the system's line ends, so they count as typed.
    const isForeign =
      inputType === "insertFromPaste" && pasted.current.replace(LINE_END, "\n") !== copied.current;
    const before = !isForeign && /^history|Paste$/.test(inputType) ? earlier.get(field.value) : undefined;
    const edited = before?.text ?? withLineEnds(field, { text, lineEnd }, isForeign ? pasted.current : "");
    if (earlier.has(shown) || endsIn(edited).join() !== endsIn(text).join()) earlier.set(shown, draft);
    setDraft({ ...draft, text: edited, lineEnd: before?.lineEnd ?? lineEnd, isTouched: true });
  };
  const choose = (chosen: string): void => {
    earlier.clear();
    setDraft({ ...draft, text: text.replace(LINE_END, chosen), lineEnd: chosen, isTouched: true });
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
          readOnly={isBusy}
          value={shown}
          spellcheck={false}
          onCopy={noteCopy}
          onCut={noteCopy}
          onPaste={(event) => (pasted.current = event.clipboardData?.getData("text/plain") ?? "")}
          onInput={(event) => edit(event.currentTarget, event)}
        />
      </label>
      {!isHex && (
        <label class="check">
          Line ends
          <select
            value={isMixed ? "" : end}
            disabled={isBusy}
            onChange={(event) => choose(event.currentTarget.value)}
          >
            {isMixed && <option value="">Mixed or CR</option>}
            <option value={"\n"}>LF</option>
            <option value={"\r\n"}>CRLF</option>
          </select>
        </label>
      )}
      <label class="check">
        <input
          type="checkbox"
          checked={isHex}
          disabled={isBusy || (isHex && !facts.mayToggle)}
          onChange={() => setDraft(toggled(draft) ?? { ...draft })}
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

interface EditorProps {
  readonly name: string;
  readonly draft: Draft;
  readonly current: Version | null;
  readonly setDraft: (draft: Draft | null) => void;
  readonly onSaved: () => void;
}

/** Saves only over a version that the user has seen. After a conflict, it shows the draft and the other change. */
export function Editor({ current, draft, name, onSaved, setDraft }: EditorProps) {
  const { error, isBusy, run } = useAction();
  const theirs = current ?? NOTHING;
  const hasConflict = theirs.modRevision !== draft.base.modRevision;
  const isOwnChange = hasConflict && !isBusy && current !== null && draft.sent.includes(current.value);
  // A save whose reply was lost has arrived. Anything typed since then remains as an edit of that version.
  useEffect(() => {
    if (isOwnChange) setDraft(bytesOf(draft) === theirs.value ? null : { ...draft, base: theirs, sent: [] });
  }, [isOwnChange]);
  const save = onSubmit(() =>
    run(async () => {
      const sent = valueOf(draft);
      setDraft({ ...draft, sent: [...draft.sent, sent] });
      await write(name, sent, draft.base.modRevision).finally(onSaved);
      setDraft(null);
    }),
  );
  return (
    <form class="form" onSubmit={save}>
      <ValueField draft={draft} isBusy={isBusy} setDraft={setDraft} />
      <div class="bar">
        <button class="primary" disabled={isBusy || hasConflict}>
          Save
        </button>
        <button type="button" onClick={() => setDraft(null)}>
          Discard
        </button>
      </div>
      {hasConflict && !isBusy && !isOwnChange && (
        <div class="notice warn" role="alert">
          <p>
            {current === null ? "This key has expired or been deleted" : "Somebody has changed this key"}{" "}
            while you were editing it. It does not hold your text. Copy what you need from the change, and
            then continue.
          </p>
          {current === null && <p>{RECREATED}</p>}
          <Difference from={draft.base.value} to={theirs.value} />
          <button type="button" onClick={() => setDraft({ ...draft, base: theirs, sent: [] })}>
            Continue with my text
          </button>
        </div>
      )}
      <Problem error={error?.code === "CONFLICT" ? null : error} isChange />
    </form>
  );
}

export function NewKey({ here, onChanged }: { here: Params; onChanged: () => void }) {
  const { error, isBusy, run } = useAction();
  const [kept, setDraft] = useDraft("");
  const draft = kept ?? draftOf(NOTHING, toText(here["prefix"] ?? "") ?? "");
  const field = (name: "key" | "ttl") => ({
    value: draft[name],
    onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
      setDraft({ ...draft, [name]: currentTarget.value, isTouched: true }),
  });
  const create = onSubmit(() =>
    run(async () => {
      const key = fromText(draft.key);
      const ttlMs = msOf(draft.ttl);
      if (draft.ttl !== "" && !(ttlMs > 0))
        throw new CallError("INVALID_ARGUMENT", "A time to live is a number of seconds above 0.");
      await write(key, valueOf(draft), 0, ttlMs);
      setDraft(null);
      onChanged();
      go("keys", { ...here, key });
    }),
  );
  return (
    <Panel title="New key">
      <form class="form" onSubmit={create}>
        <label>
          Key
          <input class="mono" required spellcheck={false} autocapitalize="off" {...field("key")} />
        </label>
        <ValueField draft={draft} isBusy={isBusy} setDraft={setDraft} />
        <label>
          Time to live, in seconds
          <input inputMode="decimal" placeholder="None" {...field("ttl")} />
        </label>
        <div class="bar">
          <button class="primary" disabled={isBusy}>
            Create
          </button>
          <a class="button" href={hrefOf("keys", here)} onClick={() => setDraft(null)}>
            Discard
          </a>
        </div>
        <Problem error={error} isChange />
      </form>
    </Panel>
  );
}
