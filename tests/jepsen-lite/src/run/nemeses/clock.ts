import { leaderOrAny, majorityOf, shuffled } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

const YEAR_MS = 365 * 86_400_000;

/** A minority's wall clocks must change nothing (F11). The leader is mostly among them, since only its clock was ever of use. */
export const clock: Nemesis = {
  name: "clock",
  groups: ["clocks", "members"],
  about: "the wall clocks of a minority jump by years, forwards or back, and return",
  lastsMs: [2_000, 8_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const others = shuffled(cluster.staying, random);
    const hitsLeader = random.chance(0.7);
    const years = random.between(1, 20) * (random.chance(0.5) ? 1 : -1);
    const leader = await leaderOrAny(scene);
    const order = hitsLeader ? [leader, ...others.filter((name) => name !== leader)] : others;
    const names = order.slice(0, others.length - majorityOf(others.length));
    // They all jump alike, so that they agree among themselves.
    for (const name of names) cluster.clocks.set(name, years * YEAR_MS);
    return {
      label: `clock of ${names.join(", ")} ${Math.abs(years)} years ${years > 0 ? "ahead" : "behind"}`,
      end() {
        for (const name of names) cluster.clocks.set(name, 0);
        return names.some((name) => cluster.running(name));
      },
    };
  },
};
