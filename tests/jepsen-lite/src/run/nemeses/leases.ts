import type { Testbed } from "../testbed/testbed.js";
import { untilOver } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

/** Clusters that were given leases: in any other there are none to switch off. */
const withLeases = new WeakSet<Testbed>();

/** Leases are switched while reads are under way that they granted; whatever else goes wrong then has them, or has them not (R8, R19). */
export const leases: Nemesis = {
  name: "leases",
  groups: ["leases"],
  about: "leader leases are switched on, with this margin or that, or off, and stay so until the next time",
  lastsMs: [200, 1_500],
  async strike(scene) {
    const { cluster, random } = scene;
    const isOn = random.chance(0.8) || !withLeases.has(cluster);
    const marginPercent = random.pick([5, 20, 50]);
    withLeases.add(cluster);
    const done = cluster.changes.setLeases(isOn ? marginPercent : null);
    return {
      label: isOn ? `leases with a margin of ${marginPercent} %` : "no leases",
      end: () => untilOver(done, scene),
    };
  },
};
