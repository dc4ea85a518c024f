// `npm run bench distance`: what the time between zones and regions costs in raftkv and in etcd.
import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, OUT, integers, runCommand, someOf } from "../command.js";
import { OPTIONS as LIGHT, buildsOf, runnable } from "../light/options.js";
import { describeThisRun } from "../machine.js";
import { Progress } from "../progress.js";
import { distanceTable } from "../report/distance-table.js";
import type { DistanceResults, DistanceSample } from "../report/distance-table.js";
import { saveResults } from "../report/files.js";
import { plainTable } from "../report/plain.js";
import { inTurns, installedSides, withFolder } from "../running.js";
import { etcdAt } from "../sides/etcd.js";
import { raftkv } from "../sides/raftkv.js";
import { FarCluster } from "./far-cluster.js";
import type { Layout } from "./far-cluster.js";
import { LOADS } from "./loads.js";

const ABOUT = `Measures three fresh members behind delayed links. raftkv and etcd take turns, and all loads but the locks use etcd's API.

  cold       one caller makes the members' first 70 puts
  putters    256 callers put through the leader
  gets       after a warm-up: 200 linearizable gets a second at random, a lone put, and its event at a follower
  locks      one caller, and then eight, take and release one lock
  catch-up   a follower is killed, misses 100 MB, and is started again
  large-put  a far client puts 1 MB into members that are near each other`;

const OPTIONS = {
  only: someOf(
    "the loads to run",
    LOADS.map(({ name }) => name),
  ),
  ms: integers("the links' round trips", "2,40", 2, 250),
  rounds: option.integer("rounds of each load", 2, 1, 100),
  before: option.text("a built checkout to compare with", null),
  peers: LIGHT.peers,
  etcd: LIGHT.etcd,
  quick: option.flag("one round at 40 ms"),
  directory: DIRECTORY,
  outDirectory: OUT,
};

async function main(options: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const { before, ms, only, peers, rounds } = options;
  const origin = describeThisRun();
  const etcd = options.etcd === null ? "etcd" : runnable("etcd", options.etcd);
  const others = await installedSides(peers.map(() => etcdAt(etcd, { needsLoader: false })));
  const sides: (Pick<DistanceSample, "side"> & Pick<Layout, "store">)[] = [
    ...others.map(() => ({ side: "etcd", store: etcd }) as const),
    ...buildsOf([], before).map((store, at) => ({ side: at === 0 ? "raftkv" : "before", store }) as const),
  ];
  const loads = LOADS.filter(({ name }) => only.includes(name));
  const layouts = [...new Set(loads.map(({ far }) => far))].flatMap((far) =>
    ms.map((roundTripMs) => ({ far, roundTripMs })),
  );
  const turns = Array.from({ length: rounds }, (_, round) =>
    layouts.flatMap((layout) => inTurns(sides, round).map((side) => ({ ...layout, ...side }))),
  ).flat();
  const progress = new Progress(turns.length);
  const samples: DistanceSample[] = [];
  try {
    for (const { far, roundTripMs, side, store } of turns) {
      progress.begin(`${side}, ${roundTripMs} ms to each ${far}`);
      await withFolder(options.directory, (directory) =>
        FarCluster.with({ far, roundTripMs, store, directory, signal }, async (cluster) => {
          for (const { name, run } of loads.filter((load) => load.far === far)) {
            signal.throwIfAborted();
            progress.detail(name);
            samples.push({ side, roundTripMs, figures: await run(cluster) });
          }
        }),
      );
      progress.done();
    }
  } finally {
    progress.stop();
  }
  const versions = [...others, raftkv].map((side) => side.version());
  const results: DistanceResults = { ...origin, rounds, versions, samples };
  const path = await saveResults(options.outDirectory, "distance", results);
  process.stdout.write(
    `${plainTable(distanceTable(results))}\n${versions.join(", ")}. ${path} has every sample.\n`,
  );
  return 0;
}

await runCommand({
  name: "bench distance",
  about: ABOUT,
  options: OPTIONS,
  quick: "--ms 40 --rounds 1",
  run: main,
});
