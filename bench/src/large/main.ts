// `npm run bench large`: what a million keys and more cost in raftkv and in etcd.
import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, OUT, integers, runCommand, someOf } from "../command.js";
import { describeThisRun } from "../machine.js";
import { Progress } from "../progress.js";
import { saveResults } from "../report/files.js";
import { largeTable } from "../report/large-table.js";
import type { LargeResults, LargeSample } from "../report/large-table.js";
import { plainTable } from "../report/plain.js";
import { inTurns, withFolder } from "../running.js";
import { versionOf } from "../sides/go.js";
import { etcdStore, raftkvStore } from "./stores.js";
import type { Places, Store } from "./stores.js";
import { Trial } from "./trial.js";

const ABOUT = `Fills three fresh members with keys of 256 bytes, in random order. It then measures random gets, a restart after kill -9,
the replacement of a wiped member from the transfer's start, and \`snapshot save\`. At the first size, etcd takes turns with raftkv,
and all rounds use the same fill.`;

const OPTIONS = {
  keys: integers("the sizes", "1000000,10000000", 1_000, 1e9),
  rounds: option.integer("rounds at the first size; the others have one", 3, 1, 100),
  memory: option.text("raftkv's --memory-bytes at the sizes after the first", null),
  peers: someOf("the other side", ["etcd"]),
  quick: option.flag("one round with few keys, which only shows that it works"),
  directory: DIRECTORY,
  outDirectory: OUT,
};

interface Turn {
  readonly title: string;
  readonly keys: number;
  readonly storeAt: (places: Places) => Store;
}

/** Returns the clusters of each size, which run at the same time. */
function turnsOf({ keys: [first = 0, ...larger], memory, peers }: Values<typeof OPTIONS>): Turn[][] {
  const raftkv = (keys: number, limit: string | null): Turn => ({
    title: limit === null ? "raftkv" : `raftkv in ${limit}`,
    keys,
    storeAt: (places) => raftkvStore(places, limit === null ? [] : [`--memory-bytes=${limit}`]),
  });
  const sides = [raftkv(first, null)];
  const etcd = versionOf("etcdctl", "version") === null ? null : versionOf("etcd", "--version");
  if (peers.length > 0 && etcd === null)
    process.stderr.write("etcd is skipped: apt-get install etcd-server etcd-client\n");
  else if (peers.length > 0 && etcd !== null)
    sides.unshift({
      title: etcd.replace(" Version:", ""),
      keys: first,
      storeAt: (places) => etcdStore(places, "etcd"),
    });
  return [sides, ...larger.map((keys) => [raftkv(keys, memory)])];
}

async function main(options: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const origin = describeThisRun();
  const sizes = turnsOf(options).map((turns, at) => ({ turns, rounds: at === 0 ? options.rounds : 1 }));
  const progress = new Progress(
    sizes.reduce((sum, { rounds, turns }) => sum + turns.length * (1 + rounds), 0),
  );
  const samples: LargeSample[] = [];
  const begin = ({ keys, title }: Turn): void =>
    progress.begin(`${title}, ${keys.toLocaleString("en-US")} keys`);
  const measure = async ([next, ...rest]: Turn[], filled: [Turn, Trial][], rounds: number): Promise<void> => {
    if (next !== undefined) {
      begin(next);
      return withFolder(options.directory, (directory) =>
        Trial.with(next.storeAt, next.keys, { directory, progress, signal }, (trial) => {
          progress.done();
          return measure(rest, [...filled, [next, trial]], rounds);
        }),
      );
    }
    for (let round = 0; round < rounds; round += 1) {
      for (const [turn, trial] of inTurns(filled, round)) {
        begin(turn);
        samples.push({ title: turn.title, keys: turn.keys, figures: await trial.measure() });
        progress.done();
      }
    }
  };
  try {
    for (const { rounds, turns } of sizes) await measure(turns, [], rounds);
  } finally {
    progress.stop();
  }
  const results: LargeResults = { ...origin, node: process.versions.node, samples };
  const path = await saveResults(options.outDirectory, "large", results);
  process.stdout.write(`${plainTable(largeTable(results))}\n${path} has every sample.\n`);
  return 0;
}

await runCommand({
  name: "bench large",
  about: ABOUT,
  options: OPTIONS,
  quick: "--keys 200000 --rounds 1",
  run: main,
});
