import type { Testbed } from "../testbed/testbed.js";
import { untilOver } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

/** The clusters that have had leases enabled. The first switch on a cluster always turns them on. */
const withLeases = new WeakSet<Testbed>();

/** Toggles leader leases while lease reads are in flight. The setting persists through later faults (R8, R19). */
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
      label: isOn
        ? `turned leader leases on, with a margin of ${marginPercent} %`
        : "turned leader leases off",
      end: () => untilOver(done, scene),
    };
  },
};
