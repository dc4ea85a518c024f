// The forms of keys that have not been saved. They outlast a visit to another key or view, but never their user.
import { toHex, toText } from "../parts/bytes.js";
import { doubts } from "../parts/change.js";
import { shared } from "../parts/shared.js";

export const LINE_END = /\r\n?|\n/g;

export interface Version {
  readonly value: string;
  readonly modRevision: number;
}

export interface Draft {
  /** The version that the edit started from. */
  readonly base: Version;
  /** The value in hex, or as a text field holds it: with LF for every line end. */
  readonly text: string;
  readonly isHex: boolean;
  /** What each LF is stored as. It is null without a line end, until the user chooses or pastes over all. */
  readonly lineEnd: string | null;
  /** The name and time to live of a new key, as typed. Until a name is typed, the open folder is proposed. */
  readonly key: string | null;
  readonly ttl: string;
  readonly isTouched: boolean;
  readonly isSaving: boolean;
}

/** The drafts by their keys. A new key's draft has the empty name, which no key can have. */
export const drafts = shared<ReadonlyMap<string, Draft | null>>(new Map());
let owner: string | null = null;

addEventListener("beforeunload", (event) => hasTyped() && event.preventDefault());

export function hasTyped(): boolean {
  return [...drafts.get().values()].some((draft) => draft?.isTouched);
}

/** Discards the drafts and doubts if they are another user's. */
export function keepDraftsOf(user: string | null): void {
  if (user === owner) return;
  owner = user;
  drafts.set(new Map());
  doubts.set([]);
}

export function setDraft(name: string, draft: Draft | null): void {
  drafts.set(new Map(drafts.get()).set(name, draft));
}

/** Locks a draft while `save` runs, even if its form is left and opened again, and drops it once it is saved. */
export async function saveDraft(name: string, draft: Draft, save: () => Promise<boolean>): Promise<boolean> {
  const locked = { ...draft, isSaving: true };
  setDraft(name, locked);
  let isSaved = false;
  try {
    return (isSaved = await save());
  } finally {
    // Another user may have logged in meanwhile.
    if (drafts.get().get(name) === locked) setDraft(name, isSaved ? null : draft);
  }
}

export function draftOf(base: Version): Draft {
  const content = asText(base.value) ?? { text: toHex(base.value), isHex: true, lineEnd: null };
  return { base, ...content, key: null, ttl: "", isTouched: false, isSaving: false };
}

/** Returns null if a text field cannot hold the value, as with line ends of several kinds, or of a bare CR. */
export function asText(value: string): Pick<Draft, "text" | "isHex" | "lineEnd"> | null {
  const text = value.includes("\0") ? null : toText(value);
  const lineEnd = value.includes("\r") ? "\r\n" : "\n";
  if (text === null || text.replace(LINE_END, lineEnd) !== text) return null;
  return { text: text.replace(LINE_END, "\n"), isHex: false, lineEnd: value.includes("\n") ? lineEnd : null };
}
