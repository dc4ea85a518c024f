// These faults last longer than the client's timeout. The cluster's faults end within it, so the client hides them.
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
/** What a program sent before its pause has arrived within this time. */
const IN_FLIGHT_MS = 1_000;
/** Each crash comes after another number of writes, so that the crashes hit different steps of the service's work. */
const WRITES_BEFORE_CRASH = [1, 2, 3, 4, 5, 6, 7, 8];
/** A service that was killed may have to wait for its old lock before it writes again. */
const RESUME_MS = 12_000;
const CRASHING_MS = 30_000;

export interface ProgramTarget {
  readonly nodes: Target;
  readonly links: ProgramLinks;
  /** Returns null between two runs. */
  program(): Child | null;
  /** Kills the service, which is then started again. */
  crash(): Promise<void>;
  /** Resolves when the program has written `count` times, or after `limitMs`. */
  nextWrite(limitMs: number, count?: number): Promise<void>;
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

/** Kills the service again and again, each time before it has learned the result of a write. Returns whether it had a connection. */
async function crashRepeatedly(scene: ProgramScene): Promise<boolean> {
  const { cluster, random, signal } = scene;
  const endMs = performance.now() + CRASHING_MS;
  let wasConnected = false;
  for (const count of random.shuffled(WRITES_BEFORE_CRASH)) {
    await cluster.nextWrite(RESUME_MS, count);
    await written(scene);
    if (signal.aborted) break;
    wasConnected ||= cluster.links.opened > cluster.links.closed;
    await cluster.crash();
    cluster.links.heal();
    if (performance.now() > endMs) break;
  }
  cluster.links.heal();
  return wasConnected;
}

/** Tells at a fault's end whether its effect was seen. `held` dates from before the fault, and `atMs` is its start. */
type Witness = (links: ProgramLinks, before: { readonly held: number; readonly atMs: number }) => boolean;

const heldBack: Witness = (links, { held }) => links.held > held;
const fellSilent: Witness = (links, { atMs }) => links.heardMs < atMs + IN_FLIGHT_MS;

function fault(
  name: string,
  about: string,
  lastsMs: Nemesis["lastsMs"],
  witness: Witness,
  strike: (scene: ProgramScene) => Promise<string>,
): Nemesis<ProgramTarget> {
  return {
    name,
    about,
    lastsMs,
    groups: ["processes", "links"],
    isRequired: true,
    async strike(scene) {
      const { held } = scene.cluster.links;
      const label = await strike(scene);
      const atMs = performance.now();
      const end = async (): Promise<boolean> => {
        const hadEffect = witness(scene.cluster.links, { held, atMs });
        const program = scene.cluster.program();
        if (program?.isPaused && program.resumeAllBut((pids) => scene.random.pick(pids)))
          await rest(scene, OVERTAKE_MS);
        program?.setPaused(false);
        scene.cluster.links.heal();
        scene.cluster.nodes.network.heal({ dropHeld: false });
        return hadEffect;
      };
      return { label, end };
    },
  };
}

export const PROGRAM_FAULTS: readonly Nemesis<ProgramTarget>[] = [
  fault(
    "cut-off",
    "no message passes between COMMAND and the cluster",
    BEYOND_LEASE_MS,
    heldBack,
    async (scene) => {
      await atWork(scene);
      scene.cluster.links.set("there", { cut: true });
      scene.cluster.links.set("back", { cut: true });
      return "cut the program off";
    },
  ),
  fault(
    "lose-replies",
    "COMMAND's requests arrive, but no reply does",
    BEYOND_LEASE_MS,
    heldBack,
    async (scene) => {
      await written(scene);
      scene.cluster.links.set("back", { cut: true });
      return "lost the replies to the program";
    },
  ),
  fault("freeze", "SIGSTOP to COMMAND and its processes", BEYOND_LEASE_MS, fellSilent, async (scene) => {
    await atWork(scene);
    scene.cluster.program()?.setPaused(true);
    return "paused the program";
  }),
  {
    ...fault("lag", "COMMAND reaches only a node that has fallen behind", BEYOND_TIMEOUT_MS, () => true, lag),
    isGradual: true,
  },
];

/** Only a service can be crashed, because any other program would fail by it. */
export const CRASH: Nemesis<ProgramTarget> = {
  name: "crash",
  about: "SIGKILL to the service just after a write, several times; needs --check",
  lastsMs: [1, 2],
  groups: ["processes", "links"],
  isRequired: true,
  async strike(scene) {
    const crashes = crashRepeatedly(scene);
    return { label: "began to crash the service", end: () => crashes };
  },
};
