// The operation `usage` reports which folders take the cluster's space, or which clients cause its load. An "author" is
// a combination of user, client name and IP address.
import { ProtocolError } from "../errors.js";
import { Op } from "../op.js";
import type { WireReply, WireRequest } from "../op.js";
import { text, tuple } from "../wire/values.js";

/**
 * The requests and bytes of one client at one member, since that member started. Connections with the same user, name
 * and IP address count as one client.
 */
export interface ClientLoad {
  /** The member that has counted them. */
  readonly member: string;
  /** Null for a client that has not logged in. */
  readonly user: string | null;
  /**
   * The client's name. It is null, like the address, in the entry that sums up the clients for which the member had no
   * room.
   */
  readonly name: string | null;
  /** The client's IP address. */
  readonly address: string | null;
  /** The number of read requests. */
  readonly reads: number;
  /** The number of write requests. */
  readonly writes: number;
  /** The bytes that the member has received from the client. */
  readonly bytesIn: number;
  /** The bytes that the member has sent to the client. */
  readonly bytesOut: number;
}

/** The load that clients cause, as each member has counted it. */
export interface ClientLoads {
  /** The clients with the most requests come first. */
  readonly clients: readonly ClientLoad[];
  /** The names of the members that are down. */
  readonly missing: readonly string[];
}

/** The space that some keys take. The bytes are those of keys and values. */
export interface UsageFigures {
  /** The number of keys that exist now. */
  readonly keys: number;
  /** The size of those keys and their values. */
  readonly liveBytes: number;
  /** The number of replaced versions and deletions in the history. */
  readonly oldVersions: number;
  /** The size of those old versions. */
  readonly oldBytes: number;
}

/** A folder's name has one character for each byte after the prefix. */
export interface WireUsage {
  readonly revision: number;
  readonly isEstimate: boolean;
  readonly total: UsageFigures;
  readonly folders: readonly (UsageFigures & { readonly name: string })[];
}

/** A prefix of null asks for the clients. */
export function usageRequest(
  id: number,
  deadlineMs: number,
  prefix: Uint8Array | null,
  exact: boolean,
): WireRequest {
  return [id, Op.usage, deadlineMs, prefix, exact];
}

/** The report is JSON, so that a later version can add figures. */
export function usageReply(requestId: number, report: WireUsage | ClientLoads): WireReply {
  return [requestId, Op.usage, JSON.stringify(report)];
}

/** Checks only the outline of the report. @throws {ProtocolError} */
export function usageFromWire(fields: readonly unknown[]): WireUsage | ClientLoads {
  const json = text(tuple(fields, 3, "the reply about usage")[2], "the report");
  try {
    const report = JSON.parse(json) as WireUsage | ClientLoads;
    const rows: unknown = "folders" in report ? report.folders : report.clients;
    if (Array.isArray(rows)) return report;
  } catch {
    // Anything but a JSON object is reported below.
  }
  throw new ProtocolError("the report about usage lists neither folders nor clients");
}

const COUNTS = ["reads", "writes", "bytesIn", "bytesOut"] as const;

/**
 * Returns what each author has added between two samples, summed over the members, with the most requests first. Both
 * samples must be of the same members.
 */
export function loadBetween(
  before: readonly ClientLoad[],
  now: readonly ClientLoad[],
): Omit<ClientLoad, "member">[] {
  const authorOf = ({ address, name, user }: ClientLoad): string => JSON.stringify([user, name, address]);
  const earlier = new Map(before.map((load) => [load.member + authorOf(load), load]));
  const sums = new Map<string, Omit<ClientLoad, "member">>();
  for (const load of now) {
    const { address, name, user } = load;
    const author = authorOf(load);
    const old = earlier.get(load.member + author);
    // A counter that has fallen was reset, because the member restarted or had forgotten the author.
    const continuesOld = COUNTS.every((count) => load[count] >= (old?.[count] ?? 0));
    const baseline = continuesOld ? old : undefined;
    const sum = { user, name, address, reads: 0, writes: 0, bytesIn: 0, bytesOut: 0, ...sums.get(author) };
    for (const count of COUNTS) sum[count] += load[count] - (baseline?.[count] ?? 0);
    sums.set(author, sum);
  }
  return [...sums.values()].sort(byLoad);
}

export function byLoad(one: Omit<ClientLoad, "member">, other: Omit<ClientLoad, "member">): number {
  return other.reads + other.writes - one.reads - one.writes || other.bytesOut - one.bytesOut;
}
