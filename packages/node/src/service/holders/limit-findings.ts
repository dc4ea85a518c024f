import type { Finding } from "../finding.js";

/** A limit that all clients share, and of which they use 80% or more. */
export interface NearLimit {
  /** The limits on connections and kept bytes are each member's own. */
  readonly kind: "connections" | "keptBytes" | "sessions" | "leases" | "streams";
  /** How much of the limit is used. */
  readonly used: number;
  /** The limit. */
  readonly limit: number;
  /** The largest holder: a user, or a client's name and address. Null if none is known, or the reader may not know it. */
  readonly holder: string | null;
  /** How many the largest holder has. */
  readonly held: number;
  /** How many have no holder, such as those from before log format 10. It is absent if there are none. */
  readonly unowned?: number;
}

const KINDS = {
  connections: {
    flag: "--max-connections",
    remedy:
      "Restart the program that leaks them, and cap it with `raftkv quota set user NAME --connections N`.",
  },
  keptBytes: {
    flag: "--max-kept-bytes",
    remedy:
      "Restart the program that leaks watches, and cap it with `raftkv quota set user NAME --watches N`.",
  },
  sessions: {
    flag: "--max-sessions",
    remedy:
      "Make the program close its clients, and cap it with `raftkv quota set user NAME --connections N`.",
  },
  leases: {
    flag: "--max-leases",
    remedy:
      "Stop the program that leaks them. `raftkv lease revoke --owner NAME` then frees its leases and deletes their keys, and `raftkv quota set user NAME --leases N` caps it.",
  },
  streams: {
    flag: "--max-streams",
    remedy:
      "Cap a user with `raftkv quota set user NAME --streams N`, and free streams with `raftkv stream delete`.",
  },
} as const;

const UNOWNED_LEASES_REMEDY =
  "Stop the program that leaks them. `raftkv lease list` shows when they expire, and `raftkv lease revoke ID` frees one and deletes its keys.";

/** Returns one finding for each member's own limit, and one for each limit of the cluster. */
export function limitFindings(
  members: readonly { readonly name: string; readonly nearLimits?: readonly NearLimit[] }[],
): Finding[] {
  const findings = new Map<string, Finding>();
  for (const { name, nearLimits = [] } of members) {
    // A later version may know more kinds.
    for (const { held, holder, kind, limit, unowned = 0, used } of nearLimits.filter((near) =>
      Object.hasOwn(KINDS, near.kind),
    )) {
      const things = kind === "keptBytes" ? "bytes for watches and requests" : kind;
      const isOwn = kind === "connections" || kind === "keptBytes";
      const title = `${isOwn ? name : "the cluster"} is running out of ${things}`;
      const who = holder === null ? "whom `raftkv top --clients` shows to root" : JSON.stringify(holder);
      const largest = held === 0 ? "" : `, and the largest holder, ${who}, has ${held}`;
      const old =
        unowned === 0 ? "" : `. Of all these, ${unowned} were created before 0.6.0, and so have no owner`;
      const refused = used < limit ? "" : ". Those who hold many are refused more";
      findings.set(title, {
        level: used < limit ? "warn" : "bad",
        about: isOwn ? { name, word: "crowded" } : null,
        title,
        hasHolder: true,
        reason: `${used} of ${limit} are taken (${KINDS[kind].flag})${largest}${old}${refused}`,
        advice: kind === "leases" && unowned > held ? UNOWNED_LEASES_REMEDY : KINDS[kind].remedy,
      });
    }
  }
  return [...findings.values()];
}
