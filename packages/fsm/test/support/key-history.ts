import { standIn } from "@raftkv/kit";
import type { Past, Version } from "@raftkv/store";
import { KEY_EXPIRY } from "../../dist/history/authors.js";
import { withTrace } from "../../dist/history/stamps.js";

// The client number in each author's stamps. An undo adds 2 ** 40 to its client's number.
const CLIENTS: Readonly<Record<string, number>> = { ann: 4, bob: 5, expiry: KEY_EXPIRY, undo: 2 ** 40 + 6 };

export type Change = Version & { readonly author: string; readonly text: string };

/**
 * Builds the past of one key from changes such as "ann=1 bob=2@7 expiry=", at the revisions 1, 2, 3 and so on. Each
 * gives its author, its value and perhaps a lease. An empty value is a deletion. The author "undo:2" is an undo whose
 * trace says that it began at revision 2.
 */
export function keyHistory(script: string, { key = "k", floor = 0 } = {}) {
  const changes: Change[] = [];
  for (const [previous, word] of script.split(" ").entries()) {
    const [author, text, lease = 0] = word.split(/[=@]/);
    const [before, modRevision] = [changes.at(-1), previous + 1];
    const version = text === "" ? 0 : (before?.version ?? 0) + 1;
    const createRevision = version > 1 ? before?.createRevision : version * modRevision;
    changes.push(
      standIn({
        key,
        author,
        text,
        lease: Number(lease),
        version,
        createRevision,
        modRevision,
        previous,
      }),
    );
  }
  const at = (revision: number) => changes[revision - 1] as Change;
  const past = standIn({
    floor,
    revision: changes.length,
    keyOf: () => Buffer.from(key),
    lastChange: () => at(changes.length),
    back: (from: Change, revision: number) => changes[Math.min(from.modRevision, revision) - 1] ?? null,
    valueOf: ({ text }: Change) => Buffer.from(text),
    stampOf: ({ author }: Change) => {
      const [name = "", from] = author.split(":");
      const stamp = { logTimeMs: 0, user: 0, client: CLIENTS[name] ?? 0 };
      return from === undefined ? stamp : withTrace(stamp, Number(from));
    },
    pause: async () => {},
  }) satisfies Past;
  return { at, past, latest: at(changes.length) };
}
