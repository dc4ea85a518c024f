import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { NodeParts, Service } from "@raftkv/node";
import { expect } from "chai";

const settings = { tickMs: 10, heartbeatMs: 50, electionTimeoutMs: 500 };
const { electionTimeoutMs, heartbeatMs, tickMs } = settings;
/** The votes of an election take a few syncs and round trips. */
const VOTING_MS = 30;

/** Records when each member calls the `tick` of a protocol. */
class Ticks {
  readonly #times = new Map<string, number[]>();

  readonly protocol = ({ options }: Service) => {
    const times: number[] = [];
    this.#times.set(options.name, times);
    return {
      tick: (nowMs: number) => void times.push(nowMs),
      leaderChanged: () => undefined,
      flush: () => undefined,
    };
  };

  /** Lets time pass, and returns each member's times between two calls. */
  async gapsWithin(ms: number): Promise<number[][]> {
    for (const times of this.#times.values()) times.length = 0;
    await pause(ms);
    return [...this.#times.values()].map((times) =>
      times.slice(1).map((time, at) => time - (times[at] ?? 0)),
    );
  }
}

const onAll = (parts: NodeParts) => ({ settings, partsOf: { n1: parts, n2: parts, n3: parts } });

describe("the ticker of an idle node", () => {
  it("skips ticks, but a silent leader is still replaced within one to two election timeouts", () => {
    const ticks = new Ticks();
    return simulate(onAll({ protocols: [ticks.protocol] }), async (cluster) => {
      const { world } = cluster;
      // The timeouts are random, so a single election could be in time by luck.
      for (let round = 0; round < 8; round += 1) {
        const { name, term } = await cluster.settled();
        await pause(500 + world.random.below(heartbeatMs));
        for (const gaps of await ticks.gapsWithin(50 * tickMs))
          expect(gaps.length, "it sleeps").to.be.below(15);
        const mends = cluster
          .others(name)
          .flatMap((other) => [cluster.cut(name, other), cluster.cut(other, name)]);
        const cutAtMs = world.nowMs;
        const next = await until(
          "another member leads",
          async () =>
            (await cluster.statuses()).find((one) => one.role === "leader" && one.term > term) ?? null,
          { everyMs: 5 },
        );
        // A split vote costs one more term and one more timeout.
        const boundMs = (next.term - term) * (2 * electionTimeoutMs + VOTING_MS);
        expect(world.nowMs - cutAtMs).to.be.within(electionTimeoutMs - heartbeatMs - tickMs, boundMs);
        for (const mend of mends) mend();
      }
    });
  });
});
