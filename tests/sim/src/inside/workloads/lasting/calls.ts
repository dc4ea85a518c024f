// The long-lived calls of the client, each as a small program that root's writes keep busy.
import type { Client, Election, Queue, Stream, put } from "@raftkv/client";
import { pause } from "@raftkv/kit/sim";

/** The leases outlast every event, because a lost lease rightly ends a hold and costs a job an attempt. */
export const LONG = { ttlSeconds: 120 };

/** A running call shows its progress here to the driver, which is another process. */
export interface Life {
  /** The highest tick that the call has seen, or for a call that sees none, Infinity while it has what it wants. */
  reached: number;
  /** The code or message with which the call has ended. */
  end: string | null;
  harm: string | null;
}

export interface Shared {
  /** Whether root has given up its locks and leaderships. */
  isHandedOver: boolean;
  /** The operation of the library that runs in the simulation. */
  readonly put: typeof put;
}

type MethodsOf<Name extends string, T> = {
  [Key in keyof T & string]: T[Key] extends (...args: never[]) => unknown ? `${Name}.${Key}` : never;
}[keyof T & string];

type Method =
  | MethodsOf<"client", Client>
  | MethodsOf<"stream", Stream>
  | MethodsOf<"queue", Queue>
  | MethodsOf<"election", Election>;

/** These methods end by their deadline, or only make a handle. Every other one needs a row in `CALLS`. */
// prettier-ignore
type Brief =
  | `client.${
      | "stm" | "json" | "stream" | "streams" | "queue" | "queues" | "revokeLease" | "leaseStatus" | "leases"
      | "election" | "namespace" | "history" | "revisionAt" | "undo" | "undelete" | "revert" | "compact" | "orderedQueue"
      | "raiseRevision" | "usage" | "clients" | "catalog" | "changeCatalog" | "close" | "put" | "get" | "increment"
      | "touch" | "timeToLive" | "expiringKeys" | "delete" | "range" | "rangePages" | "getRange" | "list" | "count" | "txn"}`
  | `stream.${"create" | "append" | "info" | "tail" | "lag" | "trim" | "fence" | "delete"}`
  | `queue.${
      | "add" | "job" | "counts" | "status" | "get" | "list" | "dead" | "retry" | "retryAll" | "promote" | "remove"
      | "purge" | "pause" | "resume" | "unschedule" | "schedules"}`
  | `election.${"proclaim" | "resign" | "leader"}`;

/** A row runs until its call ends. */
type Row = (client: Client, life: Life, shared: Shared) => Promise<unknown>;

const forever = (): Promise<never> => new Promise(() => {});

function aborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason as Error)));
}

function hold(life: Life, signal: AbortSignal): Promise<never> {
  life.reached = Infinity;
  return aborted(signal).finally(() => (life.harm ??= "lost its hold"));
}

function takeOver(life: Life, shared: Shared, signal: AbortSignal): Promise<never> {
  if (!shared.isHandedOver) life.harm = "holds beside root";
  return hold(life, signal);
}

async function follow<T>(life: Life, items: AsyncIterable<T>, tickOf: (item: T) => number): Promise<void> {
  for await (const item of items) {
    if (tickOf(item) !== life.reached + 1) life.harm = "skipped or repeated";
    life.reached = tickOf(item);
  }
}

type Send = (body: string, then: (result: unknown, error: Error | null) => void) => Promise<unknown>;

function write(life: Life, send: Send): Promise<unknown> {
  return new Promise((_, reject) => {
    const stored = (__: unknown, error: Error | null): unknown =>
      error ? reject(error) : (life.reached += 1);
    const loop = async (): Promise<never> => {
      for (let seq = 0; ; seq += 1) await Promise.all([send(String(seq), stored), pause(400)]);
    };
    loop().catch((error: Error) => reject(error.cause ?? error));
  });
}

export const CALLS = {
  "client.watch": (client, life) =>
    follow(life, client.watch("in/tick", { fromRevision: 1 }), ({ kv }) => Number(kv?.text())),
  "client.mirror": async (client, life) => {
    const look = (): void => void (life.reached = Number(mirror.get("in/tick")));
    const mirror = await client.mirror({ prefix: "in/tick" }, { onChange: look });
    look();
    return aborted(mirror.signal);
  },
  "client.register": async (client, life) => {
    await client.register("team/instance", "here", LONG);
    life.reached = Infinity;
    return forever();
  },
  "client.lease": async (client, life) => hold(life, (await client.lease(LONG)).signal),
  "client.attachLease": async (client, life) => {
    const granted = await client.lease(LONG);
    granted.stop();
    return hold(life, (await client.attachLease(granted.id)).signal);
  },
  "client.withLock": (client, life) => client.withLock("team/held", ({ signal }) => hold(life, signal), LONG),
  "client.lock": async (client, life, shared) =>
    takeOver(life, shared, (await client.lock("team/lock", LONG)).signal),
  "election.campaign": async (client, life, shared) =>
    takeOver(life, shared, (await client.election("team/campaign", LONG).campaign()).signal),
  "election.run": (client, life) =>
    client.election("team/leader", LONG).run("", ({ signal }) => hold(life, signal)),
  "election.run as a standby": (client, life, shared) =>
    client.election("team/standby", LONG).run("", ({ signal }) => takeOver(life, shared, signal)),
  "election.observe": async (client, life) => {
    for await (const leader of client.election("in/observed").observe()) life.reached = Number(leader.text());
  },
  "stream.read": (client, life) =>
    follow(life, client.stream("in/log").read({ follow: true }), ({ seq }) => seq + 1),
  "stream.consume": (client, life) =>
    client.stream("in/log").consume("team/position", ({ seq }, tx) => {
      tx.increment("team/consumed");
      life.reached = seq + 1;
    }),
  "stream.writer": (client, life) => {
    const writer = client.stream("team/written").writer();
    return write(life, (body, then) => writer.append([{ body }], then));
  },
  "client.appender": (client, life, shared) => {
    const appender = client.appender();
    return write(life, (body, then) => appender.append([shared.put(`team/appended/${body}`, "")], then));
  },
  "queue.work": (client, life) => {
    const started = new Set<unknown>();
    const handle: Parameters<Queue["work"]>[0] = async ({ data }, tx) => {
      if (started.has(data)) life.harm = "ran a job again";
      started.add(data);
      await pause(1_500);
      tx.increment("done");
      life.reached = Math.max(life.reached, Number(data));
    };
    client
      .namespace("team/")
      .queue("jobs")
      .work(handle, { ...LONG, concurrency: 50 });
    return forever();
  },
  "queue.work with reads": (client, life) => {
    const handle: Parameters<Queue["work"]>[0] = async ({ data }, tx) => {
      await pause(1_500);
      await tx.get("setting");
      life.reached = Math.max(life.reached, Number(data));
    };
    client
      .namespace("team/")
      .queue("reading")
      .work(handle, { ...LONG, concurrency: 50 });
    return forever();
  },
  "queue.wait": async (client, life) => {
    const queue = client.namespace("team/").queue("unworked");
    const { id } = await queue.add(null, { keepMs: 1_000 });
    life.reached = Infinity;
    return queue.wait(id);
  },
  "queue.schedule": async (client, life) => {
    const queue = client.namespace("team/").queue("timed");
    await queue.schedule("often", { cron: "*/2 * * * * *" });
    queue.work(() => void (life.reached += 1), LONG);
    return forever();
  },
} satisfies Record<Exclude<Method, Brief>, Row> & Record<string, Row>;

export type CallName = keyof typeof CALLS;

/** These calls count their own work, and not root's ticks. */
export const PRODUCERS: readonly CallName[] = ["stream.writer", "client.appender", "queue.schedule"];
/** These calls get what they want only after root's handover. Each maps to the name of its line. */
export const WAITERS: Partial<Record<CallName, string>> = {
  "client.lock": "team/lock",
  "election.campaign": "team/campaign",
  "election.run as a standby": "team/standby",
};
