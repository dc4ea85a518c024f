import type { Formation } from "../peer/formation/formation.js";
import type { PeerTransport } from "../peer/transport.js";
import type { Service } from "./service.js";

export interface ReachedSource {
  readonly formation: Formation;
  /** Returns "both" if this node and a member are connected both ways, "one" if only in part, and otherwise "none". */
  readonly linkTo: PeerTransport["linkTo"];
  readonly service: () => Service;
}

/**
 * Implements the `/reached` probe, which passes once this member and every live voter are connected in both directions.
 * A rolling restart may then stop the next member. A stale DNS cache can keep two followers apart while both follow the
 * leader, and they could then not elect its successor.
 */
export class Reached {
  readonly #source: ReachedSource;
  /** Once the probe has passed it keeps passing, so that another member's restart does not make this one unready. */
  #hasPassed = false;
  #asking: Promise<string | null> | null = null;

  constructor(source: ReachedSource) {
    this.#source = source;
  }

  /** Returns null once the voters have reached this member. Concurrent callers share one question to the leader. */
  async whyNot(): Promise<string | null> {
    if (this.#hasPassed) return null;
    const reason = await (this.#asking ??= this.#ask().finally(() => (this.#asking = null)));
    this.#hasPassed ||= reason === null;
    return reason;
  }

  async #ask(): Promise<string | null> {
    const { formation, linkTo, service } = this.#source;
    const isApart = (name: string): boolean => name !== formation.record.name && linkTo(name) !== "both";
    if (!formation.members.some(({ name }) => isApart(name))) return null;
    // Only the leader can tell a voter that is down from one that has no connection to this member. It says so in
    // the `members` of its vitals, the report that each member gives of itself. No samples of activity are needed.
    const reports = (await service().vitals(0)).flatMap((one) =>
      one.state === "answered" ? [one.vitals] : [],
    );
    const members = reports.find(({ status }) => status.role === "leader")?.members;
    if (members === undefined) return "the leader has not said which voters are alive";
    // A voter that is connected in part is running, even if the leader does not count it as alive.
    const apart = members
      .filter(
        ({ alive, name, role }) =>
          role === "voter" && isApart(name) && (alive === true || linkTo(name) === "one"),
      )
      .map(({ name }) => name);
    return apart.length === 0 ? null : `this member and ${apart.join(", ")} have not reached each other yet`;
  }
}
