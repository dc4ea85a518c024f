import { setTimeout as pause } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { Auth, GrpcClient, KV, STATUS, StatusError } from "@raftkv/etcd";
import { PATIENCE_MS, byTier, until } from "@raftkv/kit";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { ROOT_LOGIN } from "../asking.js";
import type { Build } from "../build.js";

/** The writers slow down while a node starts, to leave processor time for it. */
export const PAUSE_MS = { usual: byTier(200, 25), whileStarting: 400 };
const DAY_SECONDS = 24 * 3600;
const AGE_MS = 2_000;
/** These workloads pause longer than the put writers, because there are many of them. */
const PAUSE_FACTOR = 4;

export interface Workload {
  /** Sends the next few requests. Resolves with false if they failed in a permitted way. */
  step(at: number): Promise<boolean>;
  /** Checks the data left by `steps` successful steps. */
  expectKept(steps: number): Promise<void>;
}

/** Repeats the step of a workload until it is stopped or fails. */
export class Load {
  readonly #workload: Workload;
  readonly #running: Promise<void>;
  #stopped = false;
  steps = 0;
  failure: unknown = null;
  pauseMs = 0;
  isHeld = false;

  constructor(name: string, workload: Workload) {
    this.#workload = workload;
    this.#running = this.#run().catch((cause: unknown) => {
      this.failure = new Error(`${name} failed in step ${this.steps}`, { cause });
    });
  }

  stop(): Promise<void> {
    this.#stopped = true;
    return this.#running;
  }

  expectKept(): Promise<void> {
    return this.#workload.expectKept(this.steps);
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      if (await this.#workload.step(this.steps)) this.steps += 1;
      do await pause(PAUSE_FACTOR * this.pauseMs);
      while (this.isHeld);
    }
  }
}

const numbersBelow = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Checks that keys with a one-second TTL expire, and that keys with a one-day TTL keep their expiry time (F9). */
export function expiringKeys(client: Client, prefix: string): Workload {
  return {
    async step(at) {
      await client.put(`${prefix}short/${at}`, "", { ttlSeconds: 1 });
      await client.put(`${prefix}long/${at}`, "", { ttlSeconds: DAY_SECONDS });
      return true;
    },
    async expectKept(steps) {
      await until(
        "the short keys are gone",
        async () => (await client.count({ prefix: `${prefix}short/` })) === 0,
      );
      const left: number[] = [];
      for await (const { key, remainingMs } of client.expiringKeys())
        if (Buffer.from(key).toString().startsWith(prefix)) left.push(remainingMs / 1_000);
      expect(left, "the long keys").to.have.length(steps);
      for (const seconds of left) expect(seconds).to.be.within(DAY_SECONDS - 3600, DAY_SECONDS + 3600);
    },
  };
}

/** Appends to one stream that keeps records for a day, and to one that must trim them on time but not early (F7). */
export async function streams(client: Client, prefix: string): Promise<Workload> {
  const [kept, aged] = [client.stream(`${prefix}kept`), client.stream(`${prefix}aged`)];
  await kept.create({ keepMs: DAY_SECONDS * 1_000 });
  await aged.create({ keepMs: AGE_MS });
  const acknowledged: string[] = [];
  const timestampsMs: number[] = [];
  return {
    async step(at) {
      const { first, timestampMs } = await kept.append([{ body: String(at) }]);
      acknowledged.push(`${at} is ${first} of ${timestampMs}`);
      timestampsMs.push((await aged.append([{ body: String(at) }], { matchSeq: at })).timestampMs);
      const lastTrimmedMs = timestampsMs[((await aged.info())?.first ?? 0) - 1] ?? 0;
      expect(Date.now() - lastTrimmedMs, "the age of a trimmed record").to.be.at.least(AGE_MS);
      return true;
    },
    async expectKept(steps) {
      const found: string[] = [];
      for await (const record of kept.read())
        found.push(`${record.text()} is ${record.seq} of ${record.timestampMs}`);
      expect(found, "the acknowledged records").to.deep.equal(acknowledged);
      await until("the old records are trimmed", async () => (await aged.info())?.first === steps);
    },
  };
}

/** Keeps one lease alive throughout. Each step grants another lease, and every second one is revoked (F5). */
export async function leases(client: Client, prefix: string): Promise<Workload> {
  const held = await client.lease({ ttlSeconds: 30 });
  await client.put(`${prefix}held`, "", { lease: held });
  return {
    async step(at) {
      const lease = await client.lease({ ttlSeconds: DAY_SECONDS });
      await client.put(`${prefix}${at}`, "", { lease });
      if (at % 2 === 1) await lease.revoke();
      return true;
    },
    async expectKept(steps) {
      const wanted = [...numbersBelow(steps).filter((at) => at % 2 === 0), "held"];
      const { entries } = await client.getRange({ prefix });
      expect(entries.map(({ key }) => key)).to.have.members(wanted.map((name) => `${prefix}${name}`));
      expect(held.signal.aborted, "the held lease is lost").to.equal(false);
    },
  };
}

/** Adds jobs to a queue on which the workers of both builds compete. Each job's write must happen once. */
export function jobs(client: Client, producer: string): Workload {
  const queue = client.queue("mixed");
  const worker = queue.work(({ data }, tx) => tx.increment(`worked/${String(data)}`), {
    concurrency: 2,
    onError: () => undefined,
  });
  return {
    async step(at) {
      await queue.add(`${producer}/${at}`, {
        attempts: 100,
        backoffMs: 10,
        ...(at % 2 === 0 ? {} : { id: `${producer} ${at}` }),
      });
      return true;
    },
    async expectKept(steps) {
      const worked = { prefix: `worked/${producer}/` };
      await until("the jobs are done", async () => (await client.count(worked)) === steps);
      await worker.close();
      const { entries } = await client.getRange(worked);
      expect(entries.map((entry) => entry.text())).to.deep.equal(numbersBelow(steps).map(() => "1"));
    },
  };
}

/** Each step adds a user and logs in. It also logs in as an early user, whom another build may have stored (A5). */
export function logins(root: Client, prefix: string, connect: (login: object) => Promise<Client>): Workload {
  const whoami = async (at: number): Promise<string | null> => {
    const client = await connect({ user: `${prefix}${at}`, password: `password ${at}` });
    try {
      return await client.auth.whoami();
    } finally {
      await client.close();
    }
  };
  const logIn = async (at: number): Promise<void> => {
    expect(await whoami(at)).to.equal(`${prefix}${at}`);
  };
  return {
    async step(at) {
      await root.auth.addUser(`${prefix}${at}`, `password ${at}`);
      for (const user of [at, at % 3]) await logIn(user);
      return true;
    },
    async expectKept(steps) {
      for (const at of numbersBelow(steps)) await logIn(at);
    },
  };
}

/** Puts through each member in turn and reads the key back there, whichever build the leader runs (C10). */
export function etcdPuts(cluster: NodeProcesses, root: Client): Workload {
  const revisions: number[] = [];
  const mayHappen: readonly number[] = [STATUS.unavailable, STATUS.deadlineExceeded, STATUS.canceled];
  return {
    async step(at) {
      const names = cluster.runningNames;
      const member = new GrpcClient(`http://${cluster.endpoint(names[at % names.length] ?? "")}`);
      try {
        const { user: name, password } = ROOT_LOGIN;
        const as = { metadata: { token: (await member.call(Auth.Authenticate, { name, password })).token } };
        const key = Buffer.from(`etcd/${at}`);
        const { header } = await member.call(KV.Put, { key }, as);
        const { kvs } = await member.call(KV.Range, { key }, as);
        // An earlier attempt with an unknown outcome may still be applied, so the revision can be higher.
        expect(kvs[0]?.mod_revision).to.be.at.least(header?.revision ?? Infinity);
        revisions[at] = header?.revision ?? Infinity;
        return true;
      } catch (error) {
        if (error instanceof StatusError && mayHappen.includes(error.code)) return false;
        throw error;
      } finally {
        member.close();
      }
    },
    async expectKept() {
      for (const [at, revision] of revisions.entries())
        expect(await root.get(`etcd/${at}`, { revision }), `etcd/${at}`).to.include({
          modRevision: revision,
        });
    },
  };
}

/** Connects with the client library of `build`. */
export async function connectWith(build: Build, cluster: NodeProcesses, login: object): Promise<Client> {
  const { connect } = await build.load("@raftkv/client");
  return connect({ endpoints: cluster.endpoints, timeoutMs: PATIENCE_MS, ...login });
}
