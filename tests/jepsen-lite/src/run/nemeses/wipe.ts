import { setTimeout as pause } from "node:timers/promises";
import { REPLACE_AFTER_MS } from "../testbed/node-settings.js";
import { corrupt, replace } from "./corrupt.js";
import { member } from "./member.js";
import { leaderOrAny, untilOver } from "./nemesis.js";
import type { Nemesis, Scene } from "./nemesis.js";

/** These nemeses change the members by hand, or expect a damaged log to stop its node. */
export const NOT_WITH_WIPE: readonly string[] = [corrupt.name, replace.name, member.name];

const LOOK_EVERY_MS = 5;
/** The steps after the removal follow each other within milliseconds. A short random delay hits each of them. */
const AFTER_REMOVAL_MS_MAX = 60;

/** Wipes a member under `--auto`, and usually kills the leader too. The cluster must replace the member itself (R25). */
export const wipe: Nemesis = {
  name: "wipe",
  groups: ["processes", "members"],
  about: "under --auto, a member loses its disk and restarts unchanged, and leaders are killed meanwhile",
  lastsMs: [1_000, 2_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const isLeader = random.chance(0.4);
    const any = random.pick(cluster.names);
    const killAt = random.pick(["never", "silence", "removal", "removal", "removal"] as const);
    const delayMs = random.below(killAt === "silence" ? REPLACE_AFTER_MS : AFTER_REMOVAL_MS_MAX);
    const name = isLeader ? await leaderOrAny(scene) : any;
    const { serverId: lost } = await cluster.processes.reach(`the id of ${name}`, () =>
      cluster.processes.look(name),
    );
    // Another fault may have just ended. Two members without their data would be more than a cluster can survive.
    await cluster.changes.awaitVoters(null);
    await cluster.wipe(name);
    const done = cluster.changes.awaitVoters(lost);
    const leader = killAt === "never" ? null : await leaderAt(scene, killAt === "removal" ? lost : null);
    if (leader === null) return { label: `wiped ${name}`, end: () => untilOver(done, scene) };
    await pause(delayMs);
    await cluster.kill([leader]);
    cluster.start(leader);
    const label = `wiped ${name}, and killed the leader ${leader} ${delayMs} ms into the ${killAt}`;
    return { label, end: () => untilOver(done, scene) };
  },
};

/** Waits for a leader whose members lack the server `lost`, and returns its name. Returns null if the run ends first. */
async function leaderAt({ cluster, over }: Scene, lost: string | null): Promise<string | null> {
  for (let name: string | null = null; !over.aborted; await pause(LOOK_EVERY_MS)) {
    name ??= await cluster.leader();
    const status = name === null ? null : await cluster.processes.look(name);
    if (status?.role !== "leader") name = null;
    else if (!status.members.some(({ serverId }) => serverId !== null && serverId === lost)) return name;
  }
  return null;
}
