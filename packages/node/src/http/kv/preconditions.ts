// Parses If-Match and If-None-Match, and turns them into a transaction. A key's entity tag is the revision of its last
// change (RFC 9110, 13.1).
import type { IncomingHttpHeaders } from "node:http";
import { singleKey } from "@raftkv/base";
import type { Compare, Txn, TxnOp } from "@raftkv/protocol";
import { invalid } from "./replies.js";

/** Null stands for an absent header. */
type Tags = "*" | readonly number[] | null;

export interface Preconditions {
  readonly match: Tags;
  readonly noneMatch: Tags;
}

export function preconditionsOf(headers: IncomingHttpHeaders): Preconditions {
  return { match: tagsOf(headers, "if-match"), noneMatch: tagsOf(headers, "if-none-match") };
}

function tagsOf(headers: IncomingHttpHeaders, name: "if-match" | "if-none-match"): Tags {
  const text = headers[name]?.trim() ?? null;
  if (text === null || text === "*") return text;
  return text.split(",").flatMap((tag) => {
    // A bare number counts, because shells remove quotes. curl sends the empty tag until it has saved one.
    const [whole, weak, quoted, bare] = /^(W\/)?(?:"([^"*]*)"|(\d+))$/.exec(tag.trim()) ?? [];
    if (whole === undefined)
      throw invalid(`${name} is ${JSON.stringify(text)}, but must be * or a key's ETag, as in "42"`);
    const digits = quoted ?? bare ?? "";
    // A tag that is no revision can match no key, so it is left out. So is a weak tag (W/) in If-Match, because that
    // header requires a strong comparison (RFC 9110, 13.1.1).
    const isRevision = /^[1-9]\d*$/.test(digits) && Number.isSafeInteger(Number(digits));
    return isRevision && (weak === undefined || name === "if-none-match") ? [Number(digits)] : [];
  });
}

export const includes = (tags: Tags, revision: number): boolean =>
  tags === "*" || tags?.includes(revision) === true;

/** Returns a transaction that runs `op` if the preconditions hold, and otherwise nothing. */
export function guarded({ match, noneMatch }: Preconditions, key: Buffer, op: TxnOp): Txn {
  const range = singleKey(key);
  const isNot = (operand: number): Compare => ({ range, target: "mod", relation: "!=", operand });
  if (match !== null && match !== "*") {
    // Compares are joined by "and". To test "equals any tag", test "differs from all tags" and use the else branch.
    const allowed = match.filter((revision) => !includes(noneMatch, revision));
    return { compares: allowed.map(isNot), then: [], else: [op] };
  }
  // A key that does not exist has the revision 0, so `*` demands 0 in If-None-Match, and anything but 0 in If-Match.
  const others = noneMatch === "*" ? [{ ...isNot(0), relation: "=" } as const] : (noneMatch ?? []).map(isNot);
  return { compares: match === "*" ? [isNot(0), ...others] : others, then: [op], else: [] };
}
