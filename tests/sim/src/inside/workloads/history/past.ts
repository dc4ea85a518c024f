// Clients with different names write, read the history, and revert each other's changes (F13 to F17, A10).
import { del, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { KV } from "@raftkv/etcd";
import type { Random } from "@raftkv/kit";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { Examiner, isRefusal, judgedAtOnce } from "../../ledger/examiner.js";
import type { Ledger } from "../../ledger/ledger.js";
import { checkStamps, readStamps } from "../../ledger/replica-stamps.js";
import { Link, Members } from "../etcd/members.js";
import type { Stage, Workload } from "../workload.js";
import { Claims } from "./claims.js";
import { readHistory, readRevisionAt } from "./reads.js";
import { KEYS, PREFIX, drawChange, drawKeys } from "./scene.js";
import type { Actor, Person, Scene } from "./scene.js";
import { Transactions } from "./transactions.js";
import { revert, undelete, undo } from "./undos.js";

const ROOT = { user: "root", password: "of-root" };
const ROLE = "clerk";
const PEOPLE = [
  { name: "shop", user: "ann" },
  { name: "raftkv-cli bob@laptop", user: "bob" },
  { name: "bäckerei 🥨", user: ROOT.user },
];
/** Root's changes of the users outwait all faults. */
const PATIENT = { timeoutMs: 180_000, sessionTtlMs: 600_000 };
const FAULTS = ["kill", "power-loss", "clock", "dissent"];

const CHECKS = new WeakMap<Ledger, readonly { check(): void }[]>();

function workload(name: string, { hasJobs = false, hasUsers = false } = {}): Workload {
  return {
    name,
    faults: FAULTS,
    ...(hasUsers && { login: ROOT }),
    async start(stage) {
      const { cluster, ledger, load, pauseMs, random } = stage;
      const scene = { ...stage, examiner: new Examiner(name, stage), claims: new Claims(cluster, ledger) };
      const transactions = new Transactions(scene);
      CHECKS.set(ledger, [scene.claims, transactions]);
      if (hasUsers) await addUsers(scene, random.fork());
      else for (const at of load.endpoints.keys()) writeThroughEtcd(scene, at, random.fork());
      for (const person of PEOPLE) {
        const actor = await actorOf(stage, hasUsers ? person : { ...person, user: null }, random.fork());
        const calls = [
          readHistory,
          readHistory,
          readRevisionAt,
          undo,
          undo,
          undelete,
          undelete,
          revert,
          revert,
        ];
        if (hasJobs) transactions.start(actor);
        load.loop(random.fork(), 2 * pauseMs, () => write(scene, actor));
        load.loop(random.fork(), pauseMs, () => actor.random.pick(calls)(scene, actor));
      }
      load.loop(random.fork(), 2_000, async () => {
        const read = await readStamps(cluster, ledger, random.pick(cluster.names)).catch(() => null);
        if (read !== null) checkStamps(ledger, read);
      });
    },
    finish: ({ ledger }) => Promise.resolve(CHECKS.get(ledger)?.forEach((one) => one.check())),
    judge: judgedAtOnce,
  };
}

export const past = workload("past");
export const pastJobs = workload("past-jobs", { hasJobs: true });
export const pastUsers = workload("past-users", { hasUsers: true });

async function actorOf({ load }: Stage, { name, user }: Person, random: Random): Promise<Actor> {
  const login = user === null ? {} : { user, password: `of-${user}` };
  return { name, user, random, client: await load.client({ clientName: name, ...login }) };
}

/** Turns authentication on. Guests then come and go, whose changes must keep their names. */
async function addUsers(scene: Scene, random: Random): Promise<void> {
  const { load, pauseMs } = scene;
  const { auth } = await load.client(PATIENT);
  const add = async (user: string): Promise<void> => {
    await auth.addUser(user, "first");
    // A new password gives the user another number.
    await auth.setPassword(user, `of-${user}`);
    await auth.grant(user, user === ROOT.user ? "root" : ROLE);
  };
  await auth.addRole(ROLE);
  await auth.allow(ROLE, "readwrite", { prefix: PREFIX });
  for (const { user } of PEOPLE) await add(user);
  await auth.enable({ force: true });
  let guests = 0;
  load.loop(random, 10 * pauseMs, async () => {
    const user = `gäst-${++guests}`;
    await add(user);
    const guest = await actorOf(scene, { name: "kiosk", user }, random);
    await write(scene, guest);
    await guest.client.close();
    await auth.deleteUser(user);
  });
}

/** `send` returns the revision that the write has made, or null if it has changed no key. */
async function claimed(
  { claims, examiner, ledger }: Scene,
  person: Person,
  send: (value: string) => Promise<number | null>,
): Promise<void> {
  const claim = claims.sending(person);
  const revision = await examiner.ask("write", () => send(claim.value));
  if (typeof revision !== "number") return;
  const step = ledger.stamps.byRevision.get(revision)?.step;
  if (step === undefined)
    throw new Error(`a write is answered with revision ${revision}, which changed no key`);
  claims.byRevision.set(revision, claim);
  if (step.index > examiner.known.index) examiner.known = step;
}

function ifDeleted({
  deleted,
  revision,
}: {
  readonly deleted: number;
  readonly revision: number;
}): number | null {
  return deleted > 0 ? revision : null;
}

function write(scene: Scene, actor: Actor): Promise<void> {
  const { client, random } = actor;
  const [key, ...others] = random.shuffled(KEYS).slice(0, random.between(2, 7)) as [string, ...string[]];
  const drawTtl = (): { readonly ttlSeconds?: number } =>
    random.chance(0.3) ? { ttlSeconds: random.pick([0.1, 1, 3]) } : {};
  return claimed(scene, actor, async (value) => {
    const kind = random.pick(["put", "put", "txn", "txn", "delete", "delete", "lease", "compact", "touch"]);
    if (kind === "touch") {
      for (const one of others) await client.touch(one, { ttlSeconds: random.pick([1, 3]) });
      return null;
    }
    if (kind === "lease") return useLease(scene, actor, key, value);
    if (kind === "delete") return ifDeleted(await client.delete(drawKeys(random).keys));
    // Other workloads may need the history.
    if (kind === "compact" && scene.isAlone && random.chance(0.3)) {
      await client.compact(drawChange(scene, random)?.step.revision ?? 1);
      return null;
    }
    if (kind !== "txn") return (await client.put(key, value, drawTtl())).revision;
    const more = others.map((other) => (random.chance(0.2) ? del(other) : put(other, value, drawTtl())));
    return (
      await client
        .txn()
        .then(put(key, value), ...more)
        .commit()
    ).revision;
  });
}

/** Puts a key with a new lease, which then expires or is revoked. */
async function useLease(
  { load }: Scene,
  { client, random }: Actor,
  key: string,
  value: string,
): Promise<number | null> {
  const lease = await grant(client);
  const { revision } = await client.put(key, value, { lease });
  return load.isEnding || random.chance(0.6) ? revision : ifDeleted(await client.revokeLease(lease));
}

async function grant(client: Client): Promise<number> {
  const lease = await client.lease({ ttlSeconds: 1 }).catch((error: unknown) => {
    // The client renews a lease whose grant was slow, and the lease may have expired by then.
    throw isRefusal(error) ? new NothingDone() : error;
  });
  lease.stop();
  return lease.id;
}

/** A follower admits such a write itself, and forwards it with its author. */
function writeThroughEtcd(scene: Scene, at: number, random: Random): void {
  const { cluster, load, pauseMs } = scene;
  const link = new Link(new Members(cluster), at);
  load.atClose(() => link.close());
  load.loop(random, 6 * pauseMs, () =>
    claimed(scene, { name: "etcd", user: null }, async (value) => {
      const key = Buffer.from(random.pick(KEYS));
      if (random.chance(0.6))
        return (await link.call(KV.Put, { key, value: Buffer.from(value) })).header?.revision ?? 0;
      const { deleted, header } = await link.call(KV.DeleteRange, { key });
      return ifDeleted({ deleted, revision: header?.revision ?? 0 });
    }),
  );
}
