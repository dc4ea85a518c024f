import { listed } from "@raftkv/chaos";
import { majorityOf } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

/** Kills nodes and discards all or part of their unsynced data (power-loss/disk.ts). */
export const powerLoss: Nemesis = {
  name: "power-loss",
  groups: ["processes"],
  about: "one node, a majority or all lose power, and what was not synced (Linux with a C compiler)",
  lastsMs: [200, 3_000],
  async strike({ cluster, random }) {
    const count = random.pick([1, majorityOf(cluster.names.length), cluster.names.length]);
    const names = random.shuffled(cluster.names).slice(0, count);
    await cluster.kill(names);
    const losses = names.map((name) => cluster.losePower(name, random.chance(0.3) ? null : random.fork()));
    const lost = losses.reduce((sum, loss) => sum + loss.files + loss.names, 0);
    return {
      label: `cut the power of ${listed(names)}, with ${lost} files and names not synced`,
      end() {
        for (const name of names) cluster.start(name);
        // If no data was lost, the fault was only a kill.
        return lost > 0;
      },
    };
  },
};
