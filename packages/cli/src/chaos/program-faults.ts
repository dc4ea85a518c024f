// The client hides the cluster's faults from a program, because they end within its timeout. These outlast that.
import { setTimeout as sleep } from "node:timers/promises";
import type { Child } from "../child/child.js";
import { waitUntil } from "../cluster-dir/wait.js";
import { both } from "./faults.js";
import { CLEAR } from "./link.js";
import type { Nemesis, Scene, Target } from "./nemesis.js";
import type { ProgramLinks } from "./program-links.js";

/** The default lease lasts 10 s, and a request that is made just before its end tries for 5 s more. */
const BEYOND_LEASE_MS = [16_000, 17_000] as const;
const BEYOND_TIMEOUT_MS = [6_000, 7_000] as const;
/** A fault waits this long for the program to connect or to write, and then strikes anyway. */
const AIM_MS = 5_000;
/** The command learns of a write within this time, so the write's reply is still in the proxy. */
const REPLY_DELAY_MS = 250;
const FALL_BEHIND_MS = 2_000;
/** The program has by then learned of the lock or the job that its write has taken. */
const AT_WORK_MS = 50;
/** One process stays paused for this much longer, so that the others can take what it believes it holds. */
const OVERTAKE_MS = 3_000;

export interface ProgramTarget {
  readonly nodes: Target;
  readonly links: ProgramLinks;
  program(): Child | null;
  /** Resolves when the program changes a key, or after `limitMs`. */
  nextWrite(limitMs: number): Promise<void>;
}

type ProgramScene = Scene<ProgramTarget>;

const rest = ({ signal }: ProgramScene, ms: number): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);

/** Resolves just after a write, because a program that is still connecting holds nothing that it could lose. */
async function atWork(scene: ProgramScene): Promise<void> {
  const { cluster, signal } = scene;
  const isConnected = (): boolean => cluster.links.opened > cluster.links.closed;
  await cluster.nextWrite(AIM_MS);
  await rest(scene, AT_WORK_MS);
  // A program that leaves right after its write can be met only before the reply.
  if (!isConnected()) await written(scene);
  await waitUntil(() => isConnected() || signal.aborted, { limitMs: AIM_MS, everyMs: 1 });
}

/** Resolves between a write and its reply. At a random moment, a program would mostly be sleeping or reading. */
function written({ cluster }: ProgramScene): Promise<void> {
  cluster.links.set("back", { delayMs: REPLY_DELAY_MS });
  return cluster.nextWrite(AIM_MS);
}

/** Lets each follower fall behind in turn, since the program may read from any. Then it can reach only the last. */
async function lag(scene: ProgramScene): Promise<string> {
  const { links, nodes } = scene.cluster;
  const leader = await nodes.awaitLeader();
  const othersThan = (name: string): string[] => nodes.names.filter((other) => other !== name);
  let laggard = leader;
  for (laggard of scene.random.shuffled(othersThan(leader))) {
    nodes.network.heal({ dropHeld: false });
    for (const [from, to] of both([laggard], othersThan(laggard)))
      nodes.network.setPeer(from, to, { cut: true });
    await rest(scene, FALL_BEHIND_MS);
  }
  await written(scene);
  // The write gets its reply, and the request after it goes to the laggard.
  links.set("there", { cut: true });
  await rest(scene, 2 * REPLY_DELAY_MS);
  links.bar(othersThan(laggard));
  links.set("there", CLEAR);
  links.set("back", CLEAR);
  return `let ${laggard} fall behind, and left the program only that node`;
}

function fault(
  name: string,
  about: string,
  lastsMs: Nemesis["lastsMs"],
  strike: (scene: ProgramScene) => Promise<string>,
): Nemesis<ProgramTarget> {
  return {
    name,
    about,
    lastsMs,
    groups: ["processes", "links"],
    isRequired: true,
    strike: async (scene) => ({
      label: await strike(scene),
      async end() {
        const program = scene.cluster.program();
        if (program?.isPaused && program.resumeAllBut((pids) => scene.random.pick(pids)))
          await rest(scene, OVERTAKE_MS);
        program?.setPaused(false);
        scene.cluster.links.heal();
        scene.cluster.nodes.network.heal({ dropHeld: false });
        return true;
      },
    }),
  };
}

export const PROGRAM_FAULTS: readonly Nemesis<ProgramTarget>[] = [
  fault("cut-off", "no message passes between COMMAND and the cluster", BEYOND_LEASE_MS, async (scene) => {
    await atWork(scene);
    scene.cluster.links.set("there", { cut: true });
    scene.cluster.links.set("back", { cut: true });
    return "cut the program off";
  }),
  fault("lose-replies", "COMMAND's requests arrive, but no reply does", BEYOND_LEASE_MS, async (scene) => {
    await written(scene);
    scene.cluster.links.set("back", { cut: true });
    return "lost the replies to the program";
  }),
  fault("freeze", "SIGSTOP to COMMAND and its processes", BEYOND_LEASE_MS, async (scene) => {
    await atWork(scene);
    scene.cluster.program()?.setPaused(true);
    return "paused the program";
  }),
  {
    ...fault("lag", "COMMAND reaches only a node that has fallen behind", BEYOND_TIMEOUT_MS, lag),
    isGradual: true,
  },
];
