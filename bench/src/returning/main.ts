// `npm run bench returning`: measures how soon a member is back under a steady load.
import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, EXIT_FAILED, OUT, runCommand, someOf } from "../command.js";
import { describeThisRun } from "../machine.js";
import { Progress } from "../progress.js";
import { EQUAL_TIMEOUT_MS } from "../report/failover-table.js";
import { saveResults } from "../report/files.js";
import { plainTable } from "../report/plain.js";
import { returningTable } from "../report/returning-table.js";
import type { Run } from "../report/returning-table.js";
import { inTurns, installedSides, withSide } from "../running.js";
import { SIDES } from "../sides/index.js";
import { SCENES, playScene } from "./scene.js";
import type { Scene } from "./scene.js";

const OPTIONS = {
  only: someOf("the scenes", Object.keys(SCENES) as (keyof typeof SCENES)[]),
  rounds: option.integer("rounds of the scenes that the README shows", 3, 1, 100),
  peers: someOf("the other side", ["etcd"]),
  directory: DIRECTORY,
  outDirectory: OUT,
};

async function main(options: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const { directory, only, outDirectory, peers, rounds } = options;
  const sides = await installedSides([SIDES.grpc, ...peers.map((name) => SIDES[name])]);
  const origin = describeThisRun();
  const scenes = only.flatMap((name) => {
    const scene: Scene = SCENES[name];
    return Array.from({ length: scene.isHeadline === true ? rounds : 1 }, (_, round) => ({
      name,
      round,
      ...scene,
    }));
  });
  const progress = new Progress(sides.length * scenes.reduce((seconds, { at }) => seconds + at.end, 0));
  const runs: Run[] = [];
  const onSecond = (second: number): void => {
    progress.detail(`${second} s`);
    progress.done();
  };
  try {
    for (const scene of scenes)
      for (const side of inTurns(sides, scene.round)) {
        progress.begin(`${side.title}: ${scene.title}`);
        const start = {
          directory,
          nodes: 3,
          signal,
          historySeconds: scene.historySeconds,
          electionTimeoutMs: EQUAL_TIMEOUT_MS,
          profileDirectory: null,
        };
        const figures = await withSide(side, start, (running) =>
          playScene(running, scene, { signal, onSecond }),
        );
        runs.push({ scene: scene.name, side: side.name, ...figures });
      }
  } finally {
    progress.stop();
  }
  const versions = sides.map((side) => ({ title: side.title, version: side.version() }));
  const path = await saveResults(outDirectory, "returning", { ...origin, rounds, sides: versions, runs });
  process.stdout.write(`${plainTable(returningTable(runs))}\n${path} has the puts over time.\n`);
  // etcd copies all of its stored keys, which can outlast that scene. This is a figure, and no failure of the run.
  const isBack = ({ caughtUpSeconds, scene, side }: Run): boolean =>
    caughtUpSeconds !== null || (side === "etcd" && scene === "stored");
  return runs.length > 0 && runs.every(isBack) ? 0 : EXIT_FAILED;
}

await runCommand({
  name: "bench returning",
  about: `Kills a follower under a steady load, starts it again, and later kills another member. Prints how soon the follower
has caught up, and the longest pause of the writes from the second kill on.`,
  options: OPTIONS,
  run: main,
});
