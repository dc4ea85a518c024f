import type { Patch } from "@raftkv/kit/harness/patches";

const SESSIONS = new URL("state/sessions.js", import.meta.resolve("@raftkv/fsm")).href;

/** Deliberate bugs that the scenarios must detect. */
export const CONTROLS = {
  /** A retried write is applied again. */
  "no-dedup": {
    url: SESSIONS,
    original: "const recordedResult = results.get(number);",
    replacement: "const recordedResult = null;",
  },
  /** A session is restored from a checkpoint or snapshot without its cached results. */
  "no-results": {
    url: SESSIONS,
    original: "this.#totalSpan += session.results.span;\n\t\t\tthis.#add(session);",
    replacement: "session.results = new KeptResults(); this.#add(session);",
  },
} as const satisfies Readonly<Record<string, Patch>>;

export type Control = keyof typeof CONTROLS;
