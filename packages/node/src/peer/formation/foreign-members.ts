import { MEMBERS_MAX } from "@raftkv/protocol/member-name";
import { performance } from "@raftkv/protocol/timers";

/** How often a node probes the addresses that are in `--initial-cluster` but not among its cluster's members. */
export const ASK_LISTED_MS = 10_000;
/** A sighting is remembered for long enough to survive one unanswered probe. */
const FRESH_MS = 2.5 * ASK_LISTED_MS;

/** A node of another cluster that this node lists as a member, or that lists this node. */
export interface ForeignMember {
  readonly name: string;
  readonly peer: string;
  readonly clusterId: string;
}

/** Remembers the recent sightings of foreign members, which show that clients may reach two clusters (R33). */
export class ForeignMembers {
  readonly #seen = new Map<string, { readonly member: ForeignMember; readonly atMs: number }>();

  get all(): ForeignMember[] {
    for (const [name, { atMs }] of this.#seen)
      if (performance.now() - atMs > FRESH_MS) this.#seen.delete(name);
    return [...this.#seen.values()].map(({ member }) => member).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Records a sighting, and returns whether it is new. */
  met(member: ForeignMember): boolean {
    const known = this.all;
    const before = known.find(({ name }) => name === member.name);
    if (before === undefined && known.length >= MEMBERS_MAX) return false;
    this.#seen.set(member.name, { member, atMs: performance.now() });
    return before?.clusterId !== member.clusterId;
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
