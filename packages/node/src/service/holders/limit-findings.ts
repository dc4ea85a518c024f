import type { Finding } from "../findings.js";

/** A limit that all clients share, and of which they use 80% or more. */
export interface NearLimit {
  /** The limits on connections and kept bytes are each member's own. */
  readonly kind: "connections" | "keptBytes" | "sessions" | "leases" | "streams";
  readonly used: number;
  readonly limit: number;
  /** The largest holder: a user, or a client's name and address. Null if none is known, or the reader may not know it. */
  readonly holder: string | null;
  /** How many the largest holder has. */
  readonly held: number;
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
      "Cap a user with `raftkv quota set user NAME --leases N`. `raftkv lease revoke --owner NAME` frees its leases, and deletes their keys.",
  },
  streams: {
    flag: "--max-streams",
    remedy:
      "Cap a user with `raftkv quota set user NAME --streams N`, and free streams with `raftkv stream delete`.",
  },
} as const;

/** Returns one finding for each member's own limit, and one for each limit of the cluster. */
export function limitFindings(
  members: readonly { readonly name: string; readonly nearLimits?: readonly NearLimit[] }[],
): Finding[] {
  const findings = new Map<string, Finding>();
  for (const { name, nearLimits = [] } of members) {
    // A later version may know more kinds.
    for (const { held, holder, kind, limit, used } of nearLimits.filter((near) =>
      Object.hasOwn(KINDS, near.kind),
    )) {
      const things = kind === "keptBytes" ? "bytes for watches and requests" : kind;
      const isOwn = kind === "connections" || kind === "keptBytes";
      const title = `${isOwn ? name : "it"} is running out of ${things}`;
      const who = holder === null ? "whom `raftkv top --clients` shows to root" : JSON.stringify(holder);
      const largest = held === 0 ? "" : `, and the largest holder, ${who}, has ${held}`;
      const refused = used < limit ? "" : ". Those who hold many are refused more";
      findings.set(title, {
        level: used < limit ? "warn" : "bad",
        about: isOwn ? { name, word: "crowded" } : null,
        title,
        label: title.replace(/^it /, "the cluster "),
        reason: `${used} of ${limit} are taken (${KINDS[kind].flag})${largest}${refused}`,
        advice: KINDS[kind].remedy,
      });
    }
  }
  return [...findings.values()];
}
