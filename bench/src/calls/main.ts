// `npm run bench calls`: what a user waits for in single calls, beside the peer that they would otherwise pick.
import { resolve } from "node:path";
import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, OUT, runCommand, someOf } from "../command.js";
import { OPTIONS as LIGHT, runnable } from "../light/options.js";
import { describeThisRun } from "../machine.js";
import { Progress } from "../progress.js";
import { CALLS, callsTable } from "../report/calls-table.js";
import type { CallsResults, CallsSample } from "../report/calls-table.js";
import { saveResults } from "../report/files.js";
import { plainTable } from "../report/plain.js";
import { inTurns, installedSides, withFolder, withSide } from "../running.js";
import { earlierBuild } from "../sides/earlier-build.js";
import { etcdAt } from "../sides/etcd.js";
import { versionOf } from "../sides/go.js";
import { installed } from "../sides/packages.js";
import { THIS_BUILD, raftkv } from "../sides/raftkv.js";
import type { Build } from "../sides/raftkv.js";
import type { Side } from "../sides/side.js";
import { raftkvSession, redisSession } from "./sessions.js";
import { etcdStore, raftkvStore } from "./stores.js";
import { takeTurn } from "./turn.js";

const PACKAGES = ["etcd3@1.1.2", "ioredis@5.8.2", "connect-redis@7.1.1", "express-session@1.18.2"];
/** The idle clients are measured over two of their pings, after waiting half as long. */
const FULL = { seconds: 1.2, idleClients: 1_000, idleSeconds: 24 };
const QUICK = { seconds: 0.1, idleClients: 10, idleSeconds: 1 };

const ABOUT = `Times single calls from a Node.js program. raftkv and etcd take turns, each with three fresh nodes, and the session's peer is
one Redis that syncs every write. The calls that read the history are timed again after a restart of all nodes.`;

const OPTIONS = {
  only: someOf("the calls to time", CALLS),
  keys: option.integer("the keys, events or versions behind a call, in whole hundreds", 100_000, 100, 1e7),
  rounds: option.integer("rounds of each call", 3, 1, 100),
  neighbour: option.flag("repeats each call, and times small gets beside it"),
  before: option.text("a built checkout to compare with", null),
  peers: LIGHT.peers,
  etcd: LIGHT.etcd,
  quick: option.flag("one round of tiny loads, which only shows that they work"),
  directory: DIRECTORY,
  outDirectory: OUT,
};

interface Contestant {
  readonly name: CallsSample["side"];
  readonly side: Side;
  /** Null for the peers. */
  readonly build: Build | null;
}

async function contestantsOf({ before, etcd, peers }: Values<typeof OPTIONS>): Promise<Contestant[]> {
  const program = etcd === null ? "etcd" : runnable("etcd", etcd);
  const others = await installedSides(peers.map(() => etcdAt(program, { needsLoader: false })));
  const contestants: Contestant[] = others.map((side) => ({ name: "peer", side, build: null }));
  if (before !== null)
    contestants.push({
      name: "before",
      side: await earlierBuild(before),
      build: { ...THIS_BUILD, checkout: resolve(before) },
    });
  return [...contestants, { name: "raftkv", side: raftkv, build: THIS_BUILD }];
}

async function main(options: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const { directory, only, rounds } = options;
  const origin = describeThisRun();
  const sizes = { ...(options.quick ? QUICK : FULL), keys: options.keys - (options.keys % 100) };
  const [contestants, require] = [await contestantsOf(options), await installed(PACKAGES)];
  const hasRedis = versionOf("redis-server", "--version") !== null;
  if (!hasRedis) process.stderr.write("Redis is skipped: apt-get install redis-server\n");
  const turns = Array.from({ length: rounds }, (_, round) => inTurns(contestants, round)).flat();
  const progress = new Progress(turns.length);
  const samples: CallsSample[] = [];
  try {
    for (const { build, name, side } of turns) {
      progress.begin(side.title);
      const figures = await withSide(
        side,
        { directory, nodes: 3, signal, profileDirectory: null },
        (running) =>
          withFolder(directory, (folder) => {
            const peerSession = hasRedis ? () => redisSession(require, folder, sizes.seconds) : null;
            return takeTurn({
              folder,
              only,
              running,
              signal,
              sizes,
              openStore: () =>
                build === null ? etcdStore(require, running, signal) : raftkvStore(build, running, signal),
              session:
                build === null ? peerSession : () => raftkvSession(require, build, running, sizes.seconds),
              withNeighbour: options.neighbour,
              onCall: (call) => progress.detail(call),
            });
          }),
      );
      samples.push({ side: name, figures });
      progress.done();
    }
  } finally {
    progress.stop();
  }
  const results: CallsResults = { ...origin, rounds, keys: sizes.keys, samples };
  const path = await saveResults(options.outDirectory, "calls", results);
  process.stdout.write(`${plainTable(callsTable(results))}\n${path} has every sample.\n`);
  return 0;
}

await runCommand({
  name: "bench calls",
  about: ABOUT,
  options: OPTIONS,
  quick: "--rounds 1 --keys 1000",
  run: main,
});
