import { leaderOrAny, untilOver } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

/** Swaps a member. The new node must become a voter automatically (R22), and the old one must exit (R25). */
export const member: Nemesis = {
  name: "member",
  isGradual: true,
  groups: ["members"],
  about:
    "a member is removed, the leader too, and a new one with an empty directory joins, before or after that",
  lastsMs: [3_000, 10_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const isLeader = random.chance(0.4);
    const any = random.pick(cluster.names);
    const leaving = isLeader ? await leaderOrAny(scene) : any;
    const name = cluster.changes.newName();
    const addFirst = random.chance(0.5);
    const startFirst = random.chance(0.5);
    const done = cluster.changes.swap({ name, leaving, addFirst, startFirst });
    const label = `replaced ${leaving} by ${name}, which is ${startFirst ? "started and added" : "added and started"} ${addFirst ? "before" : "after"} the removal`;
    return { label, end: () => untilOver(done, scene) };
  },
};
