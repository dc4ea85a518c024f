// Converts the refusals of the state machine and the errors of the store into refusals for clients.
import type { Refused } from "@raftkv/fsm";
import { ERRORS, errorReply, sharingMessage } from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { CompactedError, FutureRevisionError } from "@raftkv/store";
import { changeRefusalOf, denialOf } from "../auth/refusals.js";
import type { RequestRefusal } from "../base/refusals.js";

const TABLE_FULL_RETRY_MS = 100;
/** The flag follows a limit's own name, which stays because released commands look for it. */
const FLAGS: Readonly<Record<string, string>> = {
  answerBytesMax: " (--max-answer-bytes)",
  rangeDeleteKeysMax: " (--max-range-delete-keys)",
  leaseKeysMax: " (--max-lease-keys)",
};

export function refusalReply(requestId: number, refusal: RequestRefusal): WireReply {
  const { code, message } = refusal;
  return errorReply(requestId, { code, message, retryable: ERRORS[code].retryable }, refusal);
}

export function refusalOf(refused: Refused): RequestRefusal {
  const { code, facts } = refused;
  switch (code) {
    case "UNAUTHENTICATED":
    case "PERMISSION_DENIED":
      return denialOf(refused);
    case "USER_NOT_FOUND":
    case "USER_EXISTS":
    case "ROLE_NOT_FOUND":
    case "ROLE_EXISTS":
    case "NOT_GRANTED":
    case "ROOT_NEEDED":
      return changeRefusalOf(refused);
    case "APPEND_CONDITION":
      return conditionRefusal(refused);
    case "STREAM_NOT_FOUND":
      return { code, message: `there is no stream ${streamName(refused)}` };
    case "STREAM_EXISTS":
      return { code, message: `the stream ${streamName(refused)} exists already` };
    case "STREAM_DELETING":
      return {
        code,
        message: `the stream ${streamName(refused)} is being deleted: try again once its chunks are gone`,
      };
    case "RESERVED_KEY":
      return { code, message: whyReserved(refused) };
    case "NOT_A_NUMBER":
      return { code, message: "the key's value is not the decimal text of a safe integer" };
    case "COUNTER_OVERFLOW":
      return { code, message: "the sum would be outside the range ±(2^53 - 1)" };
    case "LEASE_EXISTS":
      return { code, message: "a lease with that id exists already" };
    case "KEY_NOT_FOUND":
      return { code, message: "the key does not exist, so it has no value or lease to keep" };
    case "LEASE_NOT_FOUND":
      return leaseNotFound(facts["lease"] ?? 0);
    case "SESSION_EXPIRED":
      return { code, message: `there is no session ${facts["session"] ?? 0}: it expired, or was closed` };
    case "OUT_OF_ORDER":
      return { code, message: `the predecessor, ${facts["predecessor"] ?? 0}, is not carried out yet` };
    case "PREDECESSOR_FAILED":
      return { code, message: `the predecessor, ${facts["predecessor"] ?? 0}, was refused` };
    case "OUTCOME_UNKNOWN":
      return { code, message: "the result was discarded, because the client had confirmed receiving it" };
    case "CATALOG_VERSION_CONFLICT": {
      const { version = 0 } = facts;
      return { code, message: `the catalog has version ${version}`, version };
    }
    case "COMPACTED": {
      const { floor = 0 } = facts;
      return { code, message: `everything below revision ${floor} is compacted already`, floor };
    }
    case "FUTURE_REVISION": {
      const { revision = 0 } = facts;
      return { code, message: `the latest revision is ${revision}`, revision };
    }
    case "QUOTA_EXCEEDED":
      return {
        code,
        message: sharingMessage(refused) ?? named(facts),
        limit: Object.values(facts)[0] ?? null,
      };
    case "OVERLOADED": {
      const message = sharingMessage(refused) ?? `the limit is reached: ${named(facts)}`;
      // A client warns of a refusal that has a limit, because only an operator may be able to free space.
      const limit = facts["leasesMax"] ?? facts["sessionsMax"];
      return { code, message, retryAfterMs: TABLE_FULL_RETRY_MS, ...(limit === undefined ? {} : { limit }) };
    }
    case "TOO_LARGE": {
      const [limit = null] = Object.values(facts);
      return {
        code,
        message: sharingMessage(refused) ?? `the request exceeds a limit of the cluster: ${named(facts)}`,
        limit,
      };
    }
    case "INVALID_ARGUMENT":
      return { code, message: `the request conflicts with the stored state: ${named(facts)}` };
    case "WRONG_ROUTE": {
      const { catalogVersion = 0, group = 0 } = facts;
      return { code, message: `a key belongs to group ${group}`, version: catalogVersion };
    }
  }
}

function conditionRefusal(refused: Refused): RequestRefusal {
  const { next = 0, matchSeq } = refused.facts;
  const fence = Buffer.from(refused.stream?.fence ?? []).toString() || null;
  const message =
    matchSeq === undefined
      ? `the stream ${streamName(refused)} has the fence ${JSON.stringify(fence)}, which the append does not carry`
      : `the next number of the stream ${streamName(refused)} is ${next}, not ${matchSeq}`;
  return { code: "APPEND_CONDITION", message, nextSeq: next, fence };
}

function whyReserved(refused: Refused): string {
  if (refused.stream === undefined)
    return "a key of a name, a zero byte and 16 digits is reserved for the chunks of streams";
  const name = streamName(refused);
  return "occupied" in refused.facts
    ? `the stream ${name} cannot be created: there are keys that begin with its name and a zero byte`
    : `it touches keys of the stream ${name}: append to the stream, trim it or delete it instead`;
}

function streamName({ stream }: Refused): string {
  return JSON.stringify(Buffer.from(stream?.name ?? []).toString());
}

export function leaseNotFound(lease: number): RequestRefusal {
  return { code: "LEASE_NOT_FOUND", message: `there is no lease ${lease}`, lease };
}

/** Returns the refusal for a read of a compacted or future revision (S8), or null for any other error. */
export function revisionRefusal(error: unknown): RequestRefusal | null {
  if (error instanceof CompactedError) {
    return { code: "COMPACTED", message: error.message, floor: error.floor };
  }
  if (error instanceof FutureRevisionError) {
    return { code: "FUTURE_REVISION", message: error.message, revision: error.currentRevision };
  }
  return null;
}

function named(facts: Readonly<Record<string, number>>): string {
  return (
    Object.entries(facts)
      .map(([name, value]) => `${name} is ${value}${FLAGS[name] ?? ""}`)
      .join(", ") || "no details"
  );
}
