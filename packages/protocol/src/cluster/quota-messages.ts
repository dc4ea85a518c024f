// Words the refusals at a quota or at a shared limit, which read the same in every protocol.
import { WORDING } from "../wording.js";
import { QUOTA_LIMITS } from "./quotas.js";
import type { QuotaLimit } from "./quotas.js";

/** A refusal of the state machine. The first of its facts is the limit. */
interface Refused {
  readonly code: string;
  readonly facts: Readonly<Record<string, number>>;
  readonly key?: Uint8Array;
}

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
export function quotaMessage(name: string, limit: QuotaLimit, max: number, used: number): string {
  const scope = limit === "keys" || limit === "bytes" ? "prefix" : "user";
  const whose = `the ${scope} ${JSON.stringify(Buffer.from(name, "latin1").toString())}`;
  return `${whose} has a quota of ${max} ${UNITS[limit] ?? limit} and uses ${used}, so the request had no effect: see \`raftkv quota list\``;
}

/** Words a refusal at a quota, or at the limit on leases, streams or sessions. Returns null for any other refusal. */
export function sharingMessage({ code, facts, key = new Uint8Array() }: Refused): string | null {
  const [[fact, max] = ["", 0]] = Object.entries(facts);
  const limit = Object.values(QUOTA_LIMITS)
    .flat()
    .find((one) => one === fact);
  if (code === "QUOTA_EXCEEDED" && limit !== undefined) {
    const message = quotaMessage(Buffer.from(key).toString("latin1"), limit, max, facts["used"] ?? 0);
    return "neverFits" in facts ? message + WORDING.neverFits : message;
  }
  const things = fact.replace(/Max$/, "");
  const remedy = REMEDIES[things];
  if (remedy === undefined) return null;
  return `the limit is reached: ${fact} is ${max} (--max-${things}). \`raftkv top --clients\` shows who holds the ${things}, and ${remedy}`;
}
