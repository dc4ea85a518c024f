import { MEMBERS_MAX } from "@raftkv/protocol/member-name";
import { performance } from "@raftkv/base/timers";

/** How often a node probes the addresses that are in `--initial-cluster` but not among its cluster's members. */
export const ASK_LISTED_MS = 10_000;
/** A sighting is remembered for long enough to survive one unanswered probe. */
const FRESH_MS = 2.5 * ASK_LISTED_MS;
/** A node of a replaced cluster stops within this time if it believes the news, and is reported only if it is met later. */
const STOPS_WITHIN_MS = 4_000;

/** A node of another cluster that this node lists as a member, or that lists this node. */
export interface ForeignMember {
  readonly name: string;
  readonly peer: string;
  readonly clusterId: string;
}

interface Sighting {
  readonly member: ForeignMember;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly isReported: boolean;
}

/** Remembers the recent sightings of foreign members, which show that clients may reach two clusters (R33). */
export class ForeignMembers {
  readonly #seen = new Map<string, Sighting>();

  get all(): ForeignMember[] {
    for (const [name, { lastMs }] of this.#seen)
      if (performance.now() > lastMs + FRESH_MS) this.#seen.delete(name);
    const reported = [...this.#seen.values()].filter(({ isReported }) => isReported);
    return reported.map(({ member }) => member).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /**
   * Records a sighting, and returns whether it is newly reported.
   * @param isReplaced whether a recovery has replaced the node's cluster, so that the node is about to stop (R38).
   */
  met(member: ForeignMember, isReplaced = false): boolean {
    const wasReported = this.all.some(
      ({ clusterId, name }) => name === member.name && clusterId === member.clusterId,
    );
    const before = this.#seen.get(member.name);
    if (before === undefined && this.#seen.size >= MEMBERS_MAX) return false;
    const lastMs = performance.now();
    const firstMs = before?.firstMs ?? lastMs;
    const isReported = !isReplaced || lastMs - firstMs > STOPS_WITHIN_MS;
    this.#seen.set(member.name, { member, firstMs, lastMs, isReported });
    return isReported && !wasReported;
  }

  forget(name: string): void {
    this.#seen.delete(name);
  }
}

/** Returns the warning for the log, the probes, the command and the console, or null if there is nothing to say. */
export function foreignWarning(members: readonly ForeignMember[] = []): string | null {
  if (members.length === 0) return null;
  const found = members.map(
    ({ clusterId, name, peer }) => `${name} at ${peer} belongs to cluster ${clusterId}`,
  );
  return (
    `a listed member is of another cluster, so clients may write to both: ${found.join("; ")}. ` +
    'Delete nothing, and follow "Two clusters" in docs/troubleshoot.md'
  );
}
