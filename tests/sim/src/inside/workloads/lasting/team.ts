// A team's program, which runs every long-lived call in a process of its own, and root, who feeds and judges it.
import type { Client, Election, Lock } from "@raftkv/client";
import { until } from "@raftkv/kit";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { CALLS, PRODUCERS, WAITERS } from "./calls.js";
import type { CallName, Life, Shared } from "./calls.js";

export const ROOT = { user: "root", password: "of-root" };
/** Root outwaits all faults. */
export const PATIENT = { timeoutMs: 180_000, sessionTtlMs: 600_000 };
const EVENTUALLY = { limitMs: 120_000, everyMs: 200 };
const HELD = { ttlSeconds: 3_600 };
const QUEUES = ["jobs", "reading"];

export class Team {
  readonly cluster: SimulatedCluster;
  readonly root: Client;
  readonly process: SimulatedCluster["driver"];
  /** A call that is entered here before the start runs in its own process, which tells its warnings from the others'. */
  readonly apart: Map<CallName, Team["process"]> = new Map();
  /** The team's password function returns this value. */
  password = "first";
  readonly #shared: Shared;
  readonly #lives = new Map<CallName, Life>();
  readonly #observed: Election;
  readonly #locks: Lock[] = [];
  /** Ends root's second place in each line, which makes the team's waiters read their lines again. */
  readonly #leaving = new AbortController();
  #ticks = 0;

  constructor(cluster: SimulatedCluster, root: Client) {
    this.cluster = cluster;
    this.root = root;
    this.process = cluster.newMachine("team").spawn((error) => cluster.world.fail(error));
    this.#shared = { isHandedOver: false, put: cluster.product.client.put };
    this.#observed = root.election("in/observed", HELD);
  }

  /** Turns authentication on, and resolves once every call is at work. */
  async start(): Promise<void> {
    const { auth } = this.root;
    await auth.addUser(ROOT.user, ROOT.password);
    await auth.grant(ROOT.user, "root");
    await auth.addUser("team", this.password);
    await auth.addRole("team");
    await auth.grant("team", "team");
    await auth.allow("team", "readwrite", { prefix: "team/" });
    await auth.allow("team", "read", { prefix: "in/" });
    await auth.enable();
    await this.#observed.campaign("0");
    await this.tick();
    const lines = Object.values(WAITERS);
    const inLines = (count: number) => async () =>
      (await Promise.all(lines.map((line) => this.root.count({ prefix: `${line}/` })))).every(
        (n) => n === count,
      );
    for (const line of lines) {
      this.#locks.push(await this.root.lock(line, HELD));
      this.root.lock(line, { ...HELD, signal: this.#leaving.signal }).catch(() => {});
    }
    await until("root has two places in each line", inLines(2), EVENTUALLY);
    for (const name of Object.keys(CALLS) as CallName[]) this.#launch(name);
    await until("the team waits in each line", inLines(3), EVENTUALLY);
    const hasBegun = ([name, { reached }]: [CallName, Life]): boolean => name in WAITERS || reached > 0;
    await until("every call has begun", () => [...this.#lives].every(hasBegun), EVENTUALLY);
  }

  #launch(name: CallName): void {
    const life: Life = { reached: 0, end: null, harm: null };
    this.#lives.set(name, life);
    const run = async (): Promise<unknown> =>
      CALLS[name](
        await this.cluster.connect({ user: "team", password: () => this.password }),
        life,
        this.#shared,
      );
    (this.apart.get(name) ?? this.process).post(() => {
      run().then(
        () => (life.end = "no error"),
        ({ code, message }: Error & { code?: string }) => (life.end = code ?? message),
      );
    });
  }

  /** Gives every call new work. Each job has a single attempt, so that a failure buries it. */
  async tick(): Promise<void> {
    const { append, put } = this.cluster.product.client;
    const tick = (this.#ticks += 1);
    const jobs = QUEUES.map((name) => this.#queue(name).job(tick, { attempts: 1 }));
    await this.root
      .txn()
      .then(put("in/tick", String(tick)), append("in/log", [{ body: "" }]))
      .commit();
    await this.root
      .namespace("team/")
      .txn()
      .then(...jobs)
      .commit();
    await this.#observed.proclaim(String(tick));
  }

  /** Makes the waiters and the registration act, which they otherwise need not do during an event. */
  async stir(): Promise<void> {
    this.#leaving.abort();
    await this.root.delete("team/instance");
  }

  /** Breaks the team's connections. */
  reset(): void {
    for (const socket of this.cluster.world.network.sockets)
      if ([this.process, ...this.apart.values()].includes(socket.owner) && !socket.destroyed) socket.reset();
  }

  /** Hands root's locks over and ends the program. Returns the fate of each call that has not simply gone on. */
  async judge(): Promise<Partial<Record<CallName, string>>> {
    await this.stir();
    this.#shared.isHandedOver = true;
    for (const lock of this.#locks) await lock.release();
    await this.tick();
    const fates = await Promise.all(
      [...this.#lives].map(async ([name, life]) => {
        const wanted = PRODUCERS.includes(name) ? life.reached + 1 : this.#ticks;
        const isDone = async () =>
          life.end !== null || (life.reached >= wanted && (await this.#isStored(name)));
        const isAlive = await until(name, isDone, EVENTUALLY).catch(() => false);
        return [name, life.harm ?? (await this.#harmOf(name)) ?? life.end ?? (isAlive ? null : "silent")];
      }),
    );
    for (const process of [this.process, ...this.apart.values()]) process.kill();
    return Object.fromEntries(fates.filter(([, fate]) => fate !== null));
  }

  async #isStored(name: CallName): Promise<boolean> {
    const stored = async (key: string) => (await this.root.get(`team/${key}`))?.text();
    if (name === "client.register") return (await stored("instance")) === "here";
    if (name === "stream.consume") return (await stored("consumed")) === String(this.#ticks);
    return name !== "queue.work" || (await stored("done")) === String(this.#ticks);
  }

  async #harmOf(name: CallName): Promise<string | null> {
    if (name.startsWith("queue.work"))
      return (await this.#queue(name === "queue.work" ? "jobs" : "reading").counts()).dead > 0
        ? "buried a job"
        : null;
    if (name === "stream.writer")
      for await (const record of this.root.stream("team/written").read())
        if (record.text() !== String(record.seq)) return "skipped a batch";
    if (name !== "client.appender") return null;
    const { entries } = await this.root.getRange({ prefix: "team/appended/" });
    return entries.every(({ key }) => Number(key.split("/")[2]) < entries.length) ? null : "skipped a batch";
  }

  #queue(name: string) {
    return this.root.namespace("team/").queue(name);
  }
}
