import { checkStreams } from "@raftkv/checker";
import type { NumberedRecord, StreamOperation } from "@raftkv/checker";
import { RaftKvError, append, put } from "@raftkv/client";
import type { Client, StreamWriter } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { TIMEOUT_MS } from "../load.js";
import type { Load } from "../load.js";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "stream";
/** The first stream must keep every record. The second is trimmed, sometimes right up to its tail. */
const KEPT = "stream/kept";
const TRIMMED = "stream/trimmed";
const STREAMS = [KEPT, TRIMMED] as const;
const BATCH_MAX = 4;
const UNDER_WAY_MAX = 6;
const FOLLOWERS_OF_STREAM = 2;
/** A follower disconnects after this long, and resumes slightly before its last record, usually mid-chunk. */
const FOLLOW_MS = [300, 6_000] as const;
const READ_BACK_MAX = 20;

/** The state shared by the processes of one run. */
interface Scene extends Stage {
  /** The highest next sequence number acknowledged for each stream. */
  readonly tails: Map<string, number>;
  /** The fences that were set or attempted. */
  readonly fences: string[];
  bodies(random: Random): string[];
}

/** Exercises two streams with every kind of writer, plus followers, readers, trims and fences (C11). */
export const stream: Workload = {
  name: NAME,
  about: "streams: no record lost or twice, no gap, all followers see the same",
  async start(stage) {
    let made = 0;
    const bodies = (random: Random): string[] =>
      Array.from({ length: random.between(1, BATCH_MAX) }, () => `r${(made += 1)}`);
    const scene: Scene = { ...stage, tails: new Map(), fences: [], bodies };
    const [one, other] = [await stage.load.client(), await stage.load.client()];
    for (const key of STREAMS) {
      await create(stage.load, one, key);
      for (const client of [one, other]) appendOneByOne(scene, client, key);
      appendPipelined(scene, one, key);
      for (let at = 0; at < FOLLOWERS_OF_STREAM; at += 1) follow(scene, await stage.load.client(), key);
    }
    look(scene, other);
  },
  async finish({ load }, client) {
    for (const key of STREAMS) {
      const invocation = { op: "consume", key, from: 0, toTail: true } as const;
      await load.insist(NAME, load.newProcess(), invocation, () => read(client, key, 0, null));
    }
  },
  judge(history) {
    const { appended, findings, ok, read: seen } = checkStreams(history as StreamOperation[]);
    const [first] = findings;
    const facts = `${appended} records appended, ${seen} read`;
    return judgement(history, ok, facts, findings, first === undefined ? [] : [first.operation]);
  },
};

/** Creates the stream up front, because reading a missing stream is an error. */
async function create(load: Load, client: Client, key: string): Promise<void> {
  for (;;) {
    try {
      await client.stream(key).create();
      return;
    } catch (error) {
      if (!(error instanceof RaftKvError) || load.isEnding) throw error;
    }
  }
}

/** Records a failed append condition as a normal answer rather than an error. */
async function outcome(
  { tails }: Scene,
  key: string,
  appending: Promise<{ first: number; next: number }>,
): Promise<{ first: number | null }> {
  try {
    const { first, next } = await appending;
    tails.set(key, Math.max(next, tails.get(key) ?? 0));
    return { first };
  } catch (error) {
    if (error instanceof RaftKvError && error.code === "APPEND_CONDITION") return { first: null };
    throw error;
  }
}

/** Appends sequentially, sometimes with `matchSeq`, with one of the last two fences, or in a transaction. */
function appendOneByOne(scene: Scene, client: Client, key: string): void {
  const { fences, load, pauseMs, tails } = scene;
  const random = scene.random.fork();
  const process = load.newProcess();
  load.loop(random, pauseMs, async () => {
    const bodies = scene.bodies(random);
    const records = bodies.map((body) => ({ body }));
    const matchSeq = random.chance(0.3) ? (tails.get(key) ?? 0) : null;
    const fence = key === KEPT && random.chance(0.3) ? (fences.at(-1 - random.below(2)) ?? null) : null;
    const conditions = { ...(matchSeq === null ? {} : { matchSeq }), ...(fence === null ? {} : { fence }) };
    const inTransaction = async () => {
      const { results } = await client
        .txn()
        .then(append(key, records, conditions), put(`${key}/last`, bodies.join()))
        .commit();
      const [result] = results;
      if (result?.kind !== "append") throw new Error("an append in a transaction has another result");
      return result;
    };
    const send = random.chance(0.3) ? inTransaction : () => client.stream(key).append(records, conditions);
    await load.ask(NAME, process, { op: "publish", key, bodies, writer: null, matchSeq, fence }, () =>
      outcome(scene, key, send()),
    );
  });
}

/** Appends through a pipelined writer, and replaces the writer when it fails. */
function appendPipelined(scene: Scene, client: Client, key: string): void {
  const { load, pauseMs } = scene;
  const random = scene.random.fork();
  const free = Array.from({ length: UNDER_WAY_MAX }, () => load.newProcess());
  let current: { readonly writer: StreamWriter; readonly name: string; hasFailed: boolean } | null = null;
  let writers = 0;
  let wake = (): void => {};
  load.loop(random, pauseMs, async () => {
    while (free.length === 0) await new Promise<void>((resolve) => (wake = resolve));
    if (current === null || current.hasFailed) {
      const writer = client.stream(key).writer({ pipelineSize: 3, batchTimeoutMs: 2 * TIMEOUT_MS });
      current = { writer, name: `w${(writers += 1)}`, hasFailed: false };
    }
    const own = current;
    const process = free.pop() as number;
    const bodies = scene.bodies(random);
    load.alongside(async () => {
      const invocation = {
        op: "publish",
        key,
        bodies,
        writer: own.name,
        matchSeq: null,
        fence: null,
      } as const;
      const send = () => outcome(scene, key, own.writer.append(bodies.map((body) => ({ body }))));
      if ((await load.ask(NAME, process, invocation, send)) === null) own.hasFailed = true;
      free.push(process);
      wake();
    });
  });
}

function follow({ load, random: all }: Scene, client: Client, key: string): void {
  const random = all.fork();
  const process = load.newProcess();
  let from = 0;
  load.loop(random, 50, async () => {
    const forMs = random.between(...FOLLOW_MS);
    const answer = await load.ask(NAME, process, { op: "consume", key, from, toTail: false }, () =>
      read(client, key, from, forMs),
    );
    const last = answer?.records.at(-1);
    if (last !== undefined) from = Math.max(0, last[0] + 1 - random.below(BATCH_MAX));
  });
}

/** Reads the last records up to the tail, trims, and sets fences. */
function look({ fences, load, pauseMs, random: all, tails }: Scene, client: Client): void {
  const random = all.fork();
  const process = load.newProcess();
  load.loop(random, pauseMs * 4, async () => {
    const key = random.pick(STREAMS);
    const seq = Math.max(0, (tails.get(key) ?? 0) - random.below(READ_BACK_MAX));
    if (random.chance(0.9)) {
      await load.ask(NAME, process, { op: "consume", key, from: seq, toTail: true }, () =>
        read(client, key, seq, null),
      );
    } else if (key === TRIMMED) {
      await load.ask(NAME, process, { op: "trim", key, seq }, () =>
        client
          .stream(key)
          .trim(seq)
          .then(() => ({})),
      );
    } else {
      const fence = `f${fences.length}`;
      fences.push(fence);
      await load.ask(NAME, process, { op: "fence", key, fence }, () =>
        client
          .stream(key)
          .fence(fence)
          .then(() => ({})),
      );
    }
  });
}

/** Reads up to the tail, or follows the stream for `followMs`. */
async function read(
  client: Client,
  key: string,
  seq: number,
  followMs: number | null,
): Promise<{ records: NumberedRecord[] }> {
  const records: NumberedRecord[] = [];
  const reading = client.stream(key).read({ from: { seq }, follow: followMs !== null, skipTrimmed: true });
  const timer = followMs === null ? undefined : setTimeout(() => reading.close(), followMs);
  try {
    for await (const record of reading) records.push([record.seq, Buffer.from(record.body).toString()]);
  } finally {
    clearTimeout(timer);
  }
  return { records };
}
