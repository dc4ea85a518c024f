import { listed } from "@raftkv/chaos";
import { leaderOrAny, majorityOf } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

const YEAR_MS = 365 * 86_400_000;

/** Wrong wall clocks on a minority must have no effect (F11). The leader's matters most, so it is usually hit. */
export const clock: Nemesis = {
  name: "clock",
  groups: ["clocks", "members"],
  about: "the wall clocks of a minority jump by years, forwards or back, and return",
  lastsMs: [2_000, 8_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const others = random.shuffled(cluster.staying);
    const hitsLeader = random.chance(0.7);
    const years = random.between(1, 20) * (random.chance(0.5) ? 1 : -1);
    const leader = await leaderOrAny(scene);
    const order = hitsLeader ? [leader, ...others.filter((name) => name !== leader)] : others;
    const names = order.slice(0, others.length - majorityOf(others.length));
    // All clocks jump by the same amount, so that the minority agrees with itself.
    for (const name of names) cluster.clocks.set(name, years * YEAR_MS);
    return {
      label: `moved the clock of ${listed(names)}, to ${Math.abs(years)} years ${years > 0 ? "ahead" : "behind"}`,
      end() {
        for (const name of names) cluster.clocks.set(name, 0);
        return names.some((name) => cluster.running(name));
      },
    };
  },
};
