// The refusals at a quota or at a shared limit, and their wording, which is the same in every protocol.
import { QUOTA_LIMITS } from "@raftkv/protocol/internal";
import type { QuotaLimit } from "@raftkv/protocol/internal";
import { nameOf, textOf } from "../bytes/bytes.js";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";

const UNITS: Partial<Record<QuotaLimit, string>> = {
  requestsPerSecond: "requests a second",
  bytesPerSecond: "written bytes a second",
};
const REMEDIES: Readonly<Record<string, string>> = {
  leases: "`raftkv lease revoke --owner NAME` frees them",
  streams: "`raftkv stream delete` frees them",
  sessions: "closing its clients frees them",
};

/** @param name the user's name or the prefix, with one character for each byte. */
export function overQuota(name: string, limit: QuotaLimit, max: number, used: number): Refused {
  const key = Uint8Array.from(name, (character) => character.charCodeAt(0));
  return { ...refused("QUOTA_EXCEEDED", { [limit]: max, used }), key };
}

/** @param name the user's name or the prefix, with one character for each byte. */
export function quotaMessage(name: string, limit: QuotaLimit, max: number, used: number): string {
  const scope = limit === "keys" || limit === "bytes" ? "prefix" : "user";
  const whose = `the ${scope} ${JSON.stringify(textOf(name))}`;
  return `${whose} has a quota of ${max} ${UNITS[limit] ?? limit} and uses ${used}, so the request had no effect: see \`raftkv quota list\``;
}

/** Words a refusal at a quota, or at the limit on leases, streams or sessions. Returns null for any other refusal. */
export function sharingMessage({ code, facts, key = new Uint8Array() }: Refused): string | null {
  const [[fact, max] = ["", 0]] = Object.entries(facts);
  const limit = Object.values(QUOTA_LIMITS)
    .flat()
    .find((one) => one === fact);
  if (code === "QUOTA_EXCEEDED" && limit !== undefined)
    return quotaMessage(nameOf(key), limit, max, facts["used"] ?? 0);
  const things = fact.replace(/Max$/, "");
  const remedy = REMEDIES[things];
  if (remedy === undefined) return null;
  return `the limit is reached: ${fact} is ${max} (--max-${things}). \`raftkv top --clients\` shows who holds the ${things}, and ${remedy}`;
}
