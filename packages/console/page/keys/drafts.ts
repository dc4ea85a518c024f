// The forms of keys that have not been saved. They outlast a visit to another key or view, but never their user.
import { useState } from "preact/hooks";
import { toHex, toText } from "../parts/bytes.js";
import { inDoubt } from "../parts/change.js";

export interface Version {
  readonly value: string;
  readonly modRevision: number;
}

export interface Draft {
  /** The version that the edit started from. */
  readonly base: Version;
  /** The value with its own line ends, or in hex. */
  readonly text: string;
  readonly isHex: boolean;
  /** What the Enter key inserts. */
  readonly lineEnd: string;
  /** The name and time to live of a new key, as typed. */
  readonly key: string;
  readonly ttl: string;
  readonly isTouched: boolean;
  /** The values of all saves over `base`, by which the page knows its own change if the reply is lost. */
  readonly sent: readonly string[];
}

/** The drafts by their keys. A new key's draft has the empty name, which no key can have. */
export const drafts = new Map<string, Draft>();
let owner: string | null = null;

addEventListener("beforeunload", (event) => hasTyped() && event.preventDefault());

export function hasTyped(): boolean {
  return [...drafts.values()].some(({ isTouched }) => isTouched);
}

/** Discards the drafts if they are another user's. */
export function keepDraftsOf(user: string | null): void {
  if (user !== owner) for (const kept of [drafts, inDoubt]) kept.clear();
  owner = user;
}

export function useDraft(name: string): [Draft | null, (draft: Draft | null) => void] {
  const [draft, show] = useState(drafts.get(name) ?? null);
  const set = (next: Draft | null): void => {
    if (next === null) drafts.delete(name);
    else drafts.set(name, next);
    show(next);
  };
  return [draft, set];
}

export function draftOf(base: Version, key = ""): Draft {
  const text = editableText(base.value);
  const content = { text: text ?? toHex(base.value), isHex: text === null };
  const lineEnd = text?.includes("\r\n") === true ? "\r\n" : "\n";
  return { base, ...content, lineEnd, key, ttl: "", isTouched: false, sent: [] };
}

/** Returns null if a text field cannot hold the value. */
export function editableText(value: string): string | null {
  return value.includes("\0") ? null : toText(value);
}
