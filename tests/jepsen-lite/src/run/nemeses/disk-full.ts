import { setTimeout as pause } from "node:timers/promises";
import type { Nemesis, Scene } from "./nemesis.js";

const LOOK_EVERY_MS = 100;

/** While the disk is full, writes are rejected and reads continue. Writes resume when space is freed (W12). */
export const diskFull: Nemesis = {
  name: "disk-full",
  groups: ["disk"],
  about: "the disk of all nodes fills up, and has room again (Linux, as root)",
  lastsMs: [1_000, 6_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const leftMib = random.pick([16, 24, 40]);
    await cluster.fillDisk(leftMib);
    const said = await whoSays(scene);
    return {
      label: `filled the disk, except for ${leftMib} MiB, which ${said.length} of the nodes noticed`,
      end() {
        cluster.emptyDisk();
        return said.length > 0;
      },
    };
  },
};

/** Waits until all responding nodes report a full disk or the fault is over. Returns the nodes that report it. */
async function whoSays({ cluster, signal }: Scene): Promise<string[]> {
  for (;;) {
    const statuses = await Promise.all(cluster.names.map((name) => cluster.processes.look(name)));
    const shown = statuses.filter((status) => status !== null);
    const said = shown.filter(({ diskFull: isFull }) => isFull).map(({ name }) => name);
    if (signal.aborted || (said.length > 0 && said.length === shown.length)) return said;
    await pause(LOOK_EVERY_MS);
  }
}
