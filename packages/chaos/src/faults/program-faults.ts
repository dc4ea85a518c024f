// Defines the faults that `raftkv chaos` aims at the user's program: cut-off, lose-replies, freeze, lag and crash. Most
// last longer than the client's timeout, which would hide a shorter one. The program reaches the nodes through proxies,
// `links`, in which "there" is the direction of requests and "back" that of replies. A cut holds data back.
import { setTimeout as sleep } from "node:timers/promises";
import type { Child } from "@raftkv/launcher";
import { waitUntil } from "@raftkv/launcher";
import { CLEAR } from "@raftkv/server/proxy";
import { both } from "./faults.js";
import type { Nemesis, Scene, Target } from "./nemesis.js";
import type { ProgramLinks } from "../cluster/program-links.js";

/** This range of durations outlasts a default lease of 10 s, and the 5 s timeout of a request made at its end. */
const BEYOND_LEASE_MS = [16_000, 17_000] as const;
const BEYOND_TIMEOUT_MS = [6_000, 7_000] as const;
/** A fault waits this long for the program to connect or to write, and then strikes anyway. */
const AIM_MS = 5_000;
/** Replies are delayed this long, so that raftkv sees a write while its reply is still in the proxy. */
const REPLY_DELAY_MS = 250;
const FALL_BEHIND_MS = 2_000;
/** A fault waits this long after a write, so that the program knows of the lock or job that it has taken. */
const AFTER_WRITE_MS = 50;
/** One process stays paused for this much longer, so that the others can take what it believes it holds. */
const OVERTAKE_MS = 3_000;
/** What a program sent before its pause has arrived within this time. */
const IN_FLIGHT_MS = 1_000;
/** Each crash comes after another number of writes, so that the crashes hit different steps of the service's work. */
const WRITES_BEFORE_CRASH = [1, 2, 3, 4, 5, 6, 7, 8];
/** A restarted service gets this long to write again, because it may have to wait for its old lock. */
const RESUME_MS = 12_000;
const CRASHING_MS = 30_000;
/** A service's writes within this time after it has connected are taken for its start. Every fourth crash hits those. */
const START_MS = 3_000;

export interface ProgramTarget {
  readonly nodes: Target;
  readonly links: ProgramLinks;
  /** Returns the running program, or null between two runs. */
  program(): Child | null;
  /** Kills the service, which is then started again. */
  crash(): Promise<void>;
  /** Resolves when the program has written `count` times, or after `limitMs`, with whether it has written at all. */
  nextWrite(limitMs: number, count?: number): Promise<boolean>;
}

type ProgramScene = Scene<ProgramTarget>;

const rest = ({ signal }: ProgramScene, ms: number): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);

/** Resolves just after a write, because a program that is still connecting holds nothing that it could lose. */
async function afterWrite(scene: ProgramScene): Promise<void> {
  const { cluster, signal } = scene;
  const isConnected = (): boolean => cluster.links.opened > cluster.links.closed;
  await cluster.nextWrite(AIM_MS);
  await rest(scene, AFTER_WRITE_MS);
  // A program that disconnects right after a write is caught at its next one, before the reply.
  if (!isConnected()) await beforeReply(scene);
  await waitUntil(() => isConnected() || signal.aborted, { limitMs: AIM_MS, everyMs: 1 });
}

/**
 * Delays all replies until the links are healed, and resolves between a write and its reply. At a random moment, a
 * program would mostly be sleeping or reading.
 */
function beforeReply({ cluster }: ProgramScene): Promise<boolean> {
  cluster.links.set("back", { delayMs: REPLY_DELAY_MS });
  return cluster.nextWrite(AIM_MS);
}

/** Cuts off each follower in turn, since the program may read from any, and then lets it reach only the last one. */
async function lag(scene: ProgramScene): Promise<string> {
  const { links, nodes } = scene.cluster;
  const leader = await nodes.awaitLeader();
  const othersThan = (name: string): string[] => nodes.names.filter((other) => other !== name);
  // The loop leaves the last follower in `laggard`, and that one stays cut off.
  let laggard = leader;
  for (laggard of scene.random.shuffled(othersThan(leader))) {
    nodes.network.heal({ dropHeld: false });
    for (const [from, to] of both([laggard], othersThan(laggard)))
      nodes.network.setPeer(from, to, { cut: true });
    await rest(scene, FALL_BEHIND_MS);
  }
  await beforeReply(scene);
  // Requests are held back until the write has its reply. They then find every node barred except the laggard.
  links.set("there", { cut: true });
  await rest(scene, 2 * REPLY_DELAY_MS);
  links.bar(othersThan(laggard));
  links.set("there", CLEAR);
  links.set("back", CLEAR);
  return `let ${laggard} fall behind, and left the program only that node`;
}

/** Kills the service several times, each between a write and its reply. Returns whether it was ever connected then. */
async function crashRepeatedly(scene: ProgramScene): Promise<boolean> {
  const { cluster, random, signal } = scene;
  let endMs = performance.now() + CRASHING_MS;
  let wasConnected = false;
  // A service that writes only as it starts gets its further crashes there.
  let writesAfterStart = true;
  for (const [at, count] of random.shuffled(WRITES_BEFORE_CRASH).entries()) {
    const { opened } = cluster.links;
    if (at > 0 && at % 4 < 3 && writesAfterStart) {
      await waitUntil(() => cluster.links.opened > opened || signal.aborted, { limitMs: RESUME_MS });
      await rest(scene, START_MS);
      endMs += START_MS;
    }
    const hasWritten = await cluster.nextWrite(RESUME_MS, count);
    writesAfterStart &&= hasWritten;
    await beforeReply(scene);
    if (signal.aborted) break;
    wasConnected ||= cluster.links.opened > cluster.links.closed;
    await cluster.crash();
    cluster.links.heal();
    if (performance.now() > endMs) break;
  }
  cluster.links.heal();
  return wasConnected;
}

/** Returns whether a fault had an effect. `held` counts the data held back before it, and `atMs` is its start. */
type EffectCheck = (links: ProgramLinks, before: { readonly held: number; readonly atMs: number }) => boolean;

const heldBack: EffectCheck = (links, { held }) => links.held > held;
const fellSilent: EffectCheck = (links, { atMs }) => links.heardMs < atMs + IN_FLIGHT_MS;

/** Builds a fault from its `strike`. Its end checks the effect, resumes the program and heals all links. */
function fault(
  name: string,
  about: string,
  lastsMs: Nemesis["lastsMs"],
  wasEffective: EffectCheck,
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
        const hadEffect = wasEffective(scene.cluster.links, { held, atMs });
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
      await afterWrite(scene);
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
      await beforeReply(scene);
      scene.cluster.links.set("back", { cut: true });
      return "lost the replies to the program";
    },
  ),
  fault("freeze", "SIGSTOP to COMMAND and its processes", BEYOND_LEASE_MS, fellSilent, async (scene) => {
    await afterWrite(scene);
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
  about: "SIGKILL to the service just after a write, several times; needs a check",
  // The planned duration is nominal, because `end` waits until the crashes are over.
  lastsMs: [1, 2],
  groups: ["processes", "links"],
  isRequired: true,
  async strike(scene) {
    const crashes = crashRepeatedly(scene);
    return { label: "began to crash the service", end: () => crashes };
  },
};
