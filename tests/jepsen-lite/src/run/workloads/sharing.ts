// Contenders with different `holders` share one lock with those of the last release and of etcd's Lock service (C32).
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Lock } from "@raftkv/etcd";
import type { Random } from "@raftkv/kit";
import { setTimeout as pause } from "node:timers/promises";
import { NothingDone } from "../load.js";
import { EtcdMember } from "./etcd-members.js";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "sharing";
const PROCESSES = 7;
const NUMBERS = [1, 2, 2, 3, 3, 3, Infinity, Infinity, Infinity];
const TTL_SECONDS = 2;
/** A holder counts only while it has more time left than its clock can be wrong by. */
const CERTAIN_MS = 200;
const HELD_MS_MAX = 120;
/** A patient contender outlasts the run, so one that misses its turn keeps the run from ending. */
const PATIENT_MS = 3_600_000;

interface Hold {
  readonly key: string;
  readonly token: number;
  readonly holders: number;
  remainingMs(): number;
  release(): Promise<void>;
}

interface Room {
  /** The holders that have not begun to release the lock. */
  readonly inside: Set<Hold>;
  /** The keys of all entries that have ever held the lock. */
  readonly admitted: Set<string>;
}

export const sharing: Workload = {
  name: NAME,
  about: "a lock with several holders: none has more company than it allows, and no place stays empty",
  async start(stage) {
    const { load, released } = stage;
    const room: Room = { inside: new Set(), admitted: new Set() };
    const client = await load.client();
    const older = await load.client({}, undefined, released);
    const member = new EtcdMember(load, stage.random.fork());
    contend(stage, client, room, (random) => ofLibrary(older, random, random.pick(NUMBERS)));
    contend(stage, client, room, () => ofEtcd(client, member));
    for (let at = 0; at < PROCESSES; at += 1) {
      const own = at % 2 === 0 ? client : await load.client();
      contend(stage, own, room, (random) => ofLibrary(own, random, random.pick(NUMBERS)));
    }
  },
  judge(history) {
    const held = history.filter((one) => one.op === "acquire" && one.outcome === "ok" && one.token !== null);
    return judgement(history, held.length > 0, `${held.length} times held`, [], []);
  },
};

async function ofLibrary(client: Client, random: Random, holders: number): Promise<Hold | null> {
  const options = { ttlSeconds: TTL_SECONDS, ...(holders === 1 ? {} : { holders }) };
  const timeoutMs = random.chance(0.2) ? random.between(1, 2 * HELD_MS_MAX) : PATIENT_MS;
  const lock = await (random.chance(0.15)
    ? client.lock(NAME, { ...options, timeoutMs, wait: false })
    : client.lock(NAME, { ...options, timeoutMs }));
  if (lock === null) return null;
  const { key, token } = lock;
  const remainingMs = (): number => lock.remainingMs;
  return { key, token, holders, remainingMs, release: () => lock.release() };
}

async function ofEtcd(client: Client, member: EtcdMember): Promise<Hold> {
  const lease = await client.lease({ ttlSeconds: TTL_SECONDS });
  try {
    const { header, key } = await member.call(
      Lock.Lock,
      { name: Buffer.from(NAME), lease: lease.id },
      "writes",
    );
    const remainingMs = (): number => lease.remainingMs;
    return {
      key: key.toString(),
      token: header?.revision ?? 0,
      holders: 1,
      remainingMs,
      release: () => lease.revoke(),
    };
  } catch (error) {
    await lease.revoke().catch(unlessOfClient);
    unlessOfClient(error);
    throw new NothingDone("the wait has ended");
  }
}

function unlessOfClient(error: unknown): null {
  if (error instanceof RaftKvError) return null;
  throw error;
}

function contend(
  { load, random: all }: Stage,
  client: Client,
  room: Room,
  take: (random: Random) => Promise<Hold | null>,
): void {
  const [random, own] = [all.fork(), load.newProcess()];
  load.loop(random, 2 * HELD_MS_MAX, async () => {
    const taken: { hold: Hold | null } = { hold: null };
    await load.ask(NAME, own, { op: "acquire", key: NAME }, async () => {
      taken.hold = await take(random);
      return { token: taken.hold?.token ?? null };
    });
    const { hold } = taken;
    if (hold === null) return;
    enter(room, hold);
    await pause(random.below(HELD_MS_MAX));
    while (hold.remainingMs() > 0 && !(await isEveryPlaceTaken(client, room))) await pause(HELD_MS_MAX / 4);
    room.inside.delete(hold);
    await hold.release().catch(unlessOfClient);
  });
}

/** @throws {Error} if a holder now has more company than it allows. */
function enter({ admitted, inside }: Room, hold: Hold): void {
  admitted.add(hold.key);
  const certain = [...inside.add(hold)].filter((one) => one.remainingMs() > CERTAIN_MS);
  if (certain.every(({ holders }) => certain.length <= holders)) return;
  const told = certain.map(({ holders, key }) => `${key} allows ${holders}`);
  throw new Error(`${certain.length} hold the lock together: ${told.join(", ")}`);
}

/** A holder stays until this is true, so a waiter that sleeps beside an empty place is never woken by a release. */
async function isEveryPlaceTaken(client: Client, { admitted }: Room): Promise<boolean> {
  const line = await client.getRange({ prefix: `${NAME}/` }).catch(unlessOfClient);
  if (line === null) return false;
  let places = Infinity;
  return line.entries
    .toSorted((left, right) => left.createRevision - right.createRevision)
    .every((entry, ahead) => {
      places = Math.min(places, Number(entry.text().split("=")[1] ?? 1));
      return ahead >= places || admitted.has(entry.key);
    });
}
