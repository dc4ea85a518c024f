// The operations on quotas and on the owners of leases. The listings are JSON, so that a later version can add figures.
import { ProtocolError } from "../errors.js";
import { Op } from "../op.js";
import type { WireReply, WireRequest } from "../op.js";
import { RequestFault, wantBoolean, wantBytes, wantCount, wantTuple } from "../request/request-fault.js";
import { text, tuple } from "../wire/values.js";

/** What a quota can limit. Requests and log entries name a limit by its position here. */
export const QUOTA_LIMITS = {
  user: ["connections", "watches", "leases", "streams", "requestsPerSecond", "bytesPerSecond"],
  prefix: ["keys", "bytes"],
} as const satisfies Record<string, readonly QuotaLimit[]>;
/** The longest prefix or user name in a quota. */
export const QUOTA_NAME_BYTES_MAX = 1024;

export type QuotaScope = keyof typeof QUOTA_LIMITS;
/** What a quota can limit. `keys` and `bytes` are for a prefix, and the others for a user. */
export type QuotaLimit =
  | "connections"
  | "watches"
  | "leases"
  | "streams"
  | "requestsPerSecond"
  | "bytesPerSecond"
  | "keys"
  | "bytes";
/** A number for each limit of a quota. An absent figure is not limited, or not counted. */
export type QuotaFigures = { readonly [Limit in QuotaLimit]?: number };

/** A limit of null is lifted, and an absent one stays as it is. A quota that has no limit left is removed. */
export interface QuotaChange {
  readonly scope: QuotaScope;
  readonly name: Uint8Array;
  readonly limits: { readonly [Limit in QuotaLimit]?: number | null | undefined };
}

export interface QuotaOutcome {
  readonly existed: boolean;
  /** False while some of a prefix's keys are not counted yet. Each further change counts more of them. */
  readonly isCounted: boolean;
}

export interface QuotaStatus {
  readonly scope: QuotaScope;
  /** The user's name or the prefix, with one character for each byte. */
  readonly name: string;
  readonly limits: QuotaFigures;
  readonly used: QuotaFigures;
  readonly isCounted: boolean;
}

/** Who holds a lease: a user, or else a client that has not logged in. */
export interface Owner {
  /** The user's name, or null if the client had not logged in. */
  readonly user: string | null;
  /** The client's name, or null if there is a user. */
  readonly client: string | null;
  /** The client's address, or null if there is a user. */
  readonly address: string | null;
}

export interface OwnedLeases {
  readonly owner: Owner;
  readonly leases: number[];
}

/** One page of a listing. `next` is the `from` of the next page, or null. */
export interface ListPage<Row> {
  readonly rows: readonly Row[];
  readonly next: number | null;
}

export type ListOp = typeof Op.quotaList | typeof Op.leaseOwners;

/** On the wire, false leaves a limit as it is. */
export function quotaChangeRequest(id: number, deadlineMs: number, change: QuotaChange): WireRequest {
  const { limits, name, scope } = change;
  const figures = QUOTA_LIMITS[scope].map((limit) => (limits[limit] === undefined ? false : limits[limit]));
  return [id, Op.quotaChange, deadlineMs, scope === "prefix", name, figures];
}

/** @throws {RequestFault} */
export function wantQuotaChange(fields: readonly unknown[]): QuotaChange {
  const scope = wantBoolean(fields[3], "whether it is for a prefix") ? "prefix" : "user";
  const name = wantBytes(fields[4], "key", QUOTA_NAME_BYTES_MAX);
  const figures = wantTuple(fields[5], QUOTA_LIMITS[scope].length, "the limits");
  const limits: { [Limit in QuotaLimit]?: number | null } = {};
  for (const [at, limit] of QUOTA_LIMITS[scope].entries()) {
    if (figures[at] === false) continue;
    limits[limit] = figures[at] === null ? null : wantCount(figures[at], `the limit on ${limit}`);
    if (limits[limit] === 0 && limit.endsWith("PerSecond"))
      throw new RequestFault(`${limit} must be at least 1: to shut a user out, take its roles away`);
  }
  if (scope === "user" && Buffer.from(name).toString() === "root")
    throw new RequestFault("the user root can have no quota, because it must always get in");
  return { scope, name: Uint8Array.from(name), limits };
}

export function quotaChangeReply(requestId: number, { existed, isCounted }: QuotaOutcome): WireReply {
  return [requestId, Op.quotaChange, existed, isCounted];
}

/** @throws {ProtocolError} */
export function quotaOutcomeFromWire(fields: readonly unknown[]): QuotaOutcome {
  const [, , existed, isCounted] = tuple(fields, 4, "the reply to a change of a quota");
  return { existed: existed === true, isCounted: isCounted === true };
}

export function listPageReply(requestId: number, op: ListOp, page: ListPage<unknown>): WireReply {
  return [requestId, op, JSON.stringify(page)];
}

/** Checks only the outline of the page. @throws {ProtocolError} */
export function listPageFromWire(fields: readonly unknown[]): ListPage<unknown> {
  const json = text(tuple(fields, 3, "the reply with a listing")[2], "the page");
  try {
    const page = JSON.parse(json) as ListPage<unknown>;
    if (Array.isArray(page.rows) && (page.next === null || Number.isSafeInteger(page.next))) return page;
  } catch {
    // Anything but a JSON object is reported below.
  }
  throw new ProtocolError("the page of a listing has no rows");
}
