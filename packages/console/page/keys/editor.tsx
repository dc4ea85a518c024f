// The forms that edit a key's value and create a key. A value is edited as text or as hex.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { fromHex, fromText, isJson, toHex, toText } from "../parts/bytes.js";
import { CallError, call, useAction } from "../parts/calls.js";
import { Panel, Problem, onSubmit } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { Difference } from "./difference.js";

interface Version {
  readonly value: string;
  readonly modRevision: number;
}

/** An edit that has not been saved. `text` and `isHex` are null until the user changes them. */
interface Draft {
  /** The version that the edit started from. */
  readonly base: Version;
  readonly text: string | null;
  readonly isHex: boolean | null;
}

export const RECREATED =
  "The key is then created anew, without the lease or time to live that it may have had.";
const CHECKED_AT_ONCE_CHARACTERS = 10_000;
const PAUSE_MS = 600;
const NOTHING: Version = { value: "", modRevision: 0 };
/** A draft outlasts a visit to another key or view. A new key's draft has the empty name, which no key can have. */
const drafts = new Map<string, Draft>();

addEventListener("beforeunload", (event) => {
  if ([...drafts.values()].some(({ text }) => text !== null)) event.preventDefault();
});

export function useDraft(name: string): [Draft | null, (draft: Draft | null) => void] {
  const [draft, show] = useState(drafts.get(name) ?? null);
  const set = (next: Draft | null): void => {
    if (next === null) drafts.delete(name);
    else drafts.set(name, next);
    show(next);
  };
  return [draft, set];
}

/** A text field turns every line end into LF, so it can hold a value only if all of the value's line ends are alike. */
function editableText(value: string): string | null {
  const isMixed = value.includes("\r") && /\r(?!\n)|(?<!\r)\n/.test(value);
  return isMixed || value.includes("\0") ? null : (toText(value)?.replaceAll("\r\n", "\n") ?? null);
}

function contentOf({ base, isHex, text }: Draft): { text: string; isHex: boolean } {
  const editable = text === null ? editableText(base.value) : text;
  const asHex = isHex ?? editable === null;
  return { isHex: asHex, text: text ?? (asHex ? toHex(base.value) : (editable ?? "")) };
}

/** @throws {CallError} if the draft is malformed hex. */
function valueOf(draft: Draft): string {
  const { isHex, text } = contentOf(draft);
  const value = isHex
    ? fromHex(text)
    : fromText(draft.base.value.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text);
  if (value === null)
    throw new CallError("INVALID_ARGUMENT", "Bytes are written as pairs of hex digits, such as 00 ff.");
  return value;
}

/** Converts the draft between text and hex. Returns null if the other form cannot represent the same bytes. */
function toggled(draft: Draft): Draft | null {
  const { isHex, text } = contentOf(draft);
  const bytes = isHex ? fromHex(text) : valueOf(draft);
  const other = bytes === null ? null : isHex ? editableText(bytes) : toHex(bytes);
  const next = { ...draft, isHex: !isHex, text: other };
  return other !== null && (!isHex || valueOf(next) === bytes) ? next : null;
}

/** Checks whether the draft can switch between text and hex, and whether it is JSON. This reads the whole value. */
function factsOf(draft: Draft): { mayToggle: boolean; isJson: boolean } {
  const { isHex, text } = contentOf(draft);
  // Every text can be shown as bytes.
  if (!isHex) return { mayToggle: true, isJson: isJson(text) };
  return { mayToggle: toggled(draft) !== null, isJson: isJson(toText(fromHex(text) ?? "")) };
}

/** Debounces a draft: returns a short one at once, and a long one only after the typing has paused. */
function useSettled(draft: Draft): Draft {
  const settled = useRef(draft);
  const [, redraw] = useState(draft);
  const isLong = (draft.text ?? "").length > CHECKED_AT_ONCE_CHARACTERS;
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
  const { isHex, text } = useMemo(() => contentOf(draft), [draft]);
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
          value={text}
          spellcheck={false}
          onInput={(event) => setDraft({ ...draft, isHex, text: event.currentTarget.value })}
        />
      </label>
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
  const save = onSubmit(() =>
    run(async () => {
      const { isDone } = await call("put", {
        key: name,
        value: valueOf(draft),
        modRevision: draft.base.modRevision,
        ttlMs: 0,
      });
      if (isDone) setDraft(null);
      onSaved();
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
      {hasConflict && !isBusy && (
        <div class="notice warn" role="alert">
          <p>
            Somebody has {current === null ? "deleted" : "changed"} this key while you were editing it. Your
            text is not saved. Copy what you need from their change, and then continue.
          </p>
          {current === null && <p>{RECREATED}</p>}
          <Difference from={draft.base.value} to={theirs.value} />
          <button type="button" onClick={() => setDraft({ ...contentOf(draft), base: theirs })}>
            Continue with my text
          </button>
        </div>
      )}
      <Problem error={error} isChange />
    </form>
  );
}

export function NewKey({ here, onChanged }: { here: Params; onChanged: () => void }) {
  const { error, isBusy, run } = useAction();
  const [kept, setDraft] = useDraft("");
  const draft = kept ?? { base: NOTHING, text: null, isHex: null };
  const create = onSubmit(({ key: typed = "", ttl = "" }) =>
    run(async () => {
      const key = fromText(typed);
      const { isDone } = await call("put", {
        key,
        value: valueOf(draft),
        modRevision: 0,
        ttlMs: Math.ceil(Number(ttl) * 1_000),
      });
      if (!isDone) throw new CallError("CONFLICT", "This key exists already. Open it to edit its value.");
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
          <input
            class="mono"
            name="key"
            defaultValue={toText(here["prefix"] ?? "") ?? ""}
            required
            spellcheck={false}
            autocapitalize="off"
          />
        </label>
        <ValueField draft={draft} isBusy={isBusy} setDraft={setDraft} />
        <label>
          Time to live, in seconds
          <input name="ttl" type="number" min="0.001" step="any" placeholder="None" />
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
