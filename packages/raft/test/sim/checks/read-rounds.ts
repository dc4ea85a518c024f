import type { Message } from "../../../dist/core/index.js";
import { check } from "../failure.js";
import type { Observed } from "./observed.js";

/**
 * Checks that a follower's read rounds never go back within a boot, so an old response cannot match, and that a leader
 * answers only requests of its own term (R18). No stale read would reveal the latter, because a follower also drops its
 * reads when its term ends.
 */
export class ReadRoundChecks {
  /** Each server's boot epoch and its latest round. */
  readonly #newest = new Map<number, { readonly bootEpoch: number; readonly round: number }>();
  readonly #requests = new Set<string>();

  leaves(server: Observed, message: Message): void {
    if (message.kind === "readIndexResponse") {
      check(
        this.#requests.has(`${message.to} ${message.bootEpoch} ${message.readRound} ${message.term}`),
        "a read index answers a request of the leader's own term (R18)",
        () => `${server.id} sends ${JSON.stringify(message)}`,
      );
    }
    if (message.kind !== "readIndexRequest") return;
    const { bootEpoch, readRound: round } = message;
    const newest = this.#newest.get(server.number);
    check(
      bootEpoch === server.bootEpoch &&
        (newest === undefined ||
          bootEpoch > newest.bootEpoch ||
          (bootEpoch === newest.bootEpoch && round >= newest.round)),
      "rounds of reads count up, and are never used twice (R18)",
      () =>
        `${server.id} asks round ${round} of life ${bootEpoch} after round ${newest?.round} of ${newest?.bootEpoch}`,
    );
    this.#requests.add(`${message.from} ${bootEpoch} ${round} ${message.term}`);
    this.#newest.set(server.number, { bootEpoch, round });
  }
}
