import { append, del, get, put } from "@raftkv/client";
import type { Client, NewRecord, StreamCreateOptions } from "@raftkv/client";
import type { CommandResult } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { trimPointOf } from "@raftkv/kit/model";
import type { ModelStream } from "@raftkv/kit/model";
import { ofOneNode } from "@raftkv/jepsen-lite/run/workloads/workload";
import { shown } from "../../ledger/agrees.js";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Stage, Workload } from "../workload.js";
import { UPKEEP, disksMove } from "./expiry.js";
import { headersOf, readStream } from "./stream-reads.js";

const NAME = "retention";
const NAMES = ["a", "a/b", "b", "c"].map((name) => `${NAME}/${name}`);
const FENCES = ["one", "two"];
/** By then, every age limit of the workload has passed. */
const FAR_FUTURE_MS = 2 ** 47;

export interface Retention extends Stage {
  readonly examiner: Examiner;
  readonly names: readonly string[];
  records: number;
}

/** Creates, fills, fences, trims and deletes a few streams with limits, and compares every answer with the model. */
export const retention: Workload = {
  name: NAME,
  async start(stage) {
    const { load, pauseMs, random } = stage;
    const names = NAMES.slice(0, random.between(2, NAMES.length));
    const run: Retention = { ...stage, examiner: new Examiner(NAME, stage), names, records: 0 };
    const client = await load.client();
    // Writes come in bursts, so that entries are applied while the entry before them is still being checkpointed.
    load.loop(random.fork(), pauseMs / 3, async () => {
      await Promise.all(
        Array.from({ length: random.between(1, 6) }, () => write(run, client, random.pick(names))),
      );
    });
    for (const at of load.endpoints.keys()) {
      const clientOf = ofOneNode(load, at);
      load.loop(random.fork(), pauseMs, async () => readStream(run, await clientOf()));
    }
  },
  async finish({ cluster, ledger }) {
    await disksMove(cluster);
    const isDone = (name: string): boolean => {
      const stream = ledger.last.streams.find(Buffer.from(name));
      if (stream === null || !needsUpkeep(stream)) return true;
      throw new Error(`${name} is left as ${shown({ ...stream, chunks: stream.chunks.length })}`);
    };
    await until("the leader trims and deletes what the limits demand", () => NAMES.every(isDone), UPKEEP);
  },
  judge: judgedAtOnce,
};

function needsUpkeep(stream: ModelStream): boolean {
  const { chunks, first, next, settings, swept } = stream;
  const oldest = chunks[swept];
  if (stream.isDeleting || (oldest !== undefined && oldest.seq + oldest.count <= first)) return true;
  return trimPointOf(stream, FAR_FUTURE_MS) > first || (first === next && settings.deleteEmptyMs > 0);
}

function write(run: Retention, client: Client, name: string): Promise<unknown> {
  const { examiner, ledger, random } = run;
  const stream = client.stream(name);
  const { first = 0, next = 0 } = ledger.last.streams.find(Buffer.from(name)) ?? {};
  const change = (
    asked: object,
    send: () => Promise<unknown>,
    view = ({ stream: info }: Changed): object => ({ ...info }),
  ) =>
    examiner.write({ kind: "streamChange", name: Buffer.from(name), change: asked }, send, (result) =>
      view(result as Changed),
    );
  const create = (settings: StreamCreateOptions, how: StreamCreateOptions) =>
    change(
      { kind: "create", settings, ...how },
      () => stream.create({ ...settings, ...how }),
      ({ existed, stream: info }) => ({ ...info, created: !existed }),
    );
  const draw = random.below(100);
  if (draw < 60) return appendTo(run, client, name);
  if (draw < 75) {
    const seq = random.between(
      Math.max(0, first - 1),
      random.chance(0.7) ? Math.min(next, first + 4) : next + 1,
    );
    return change({ kind: "trim", seq }, () => stream.trim(seq));
  }
  if (draw < 85) {
    const ifExists = random.chance(0.2) ? "refuse" : "update";
    return create(drawSettings(random), { startSeq: random.pick([0, 0, 7, 99_999_998]), ifExists });
  }
  if (draw < 90) {
    const fence = random.chance(0.5) ? null : random.pick(FENCES);
    return change({ kind: "fence", fence: Buffer.from(fence ?? "") }, () => stream.fence(fence));
  }
  if (draw < 94) {
    const deleted = change(
      { kind: "delete" },
      () => stream.delete(),
      ({ existed }) => ({ deleted: existed }),
    );
    // A successor that continues the sequence numbers is the hardest for a reader to tell from the deleted stream.
    return Promise.all([deleted, random.chance(0.5) && create({}, { startSeq: next })]);
  }
  // An ordinary key and a stream exclude each other from the stream's range (F8).
  const key = `${name}\0${random.pick(["key", String(next).padStart(16, "0")])}`;
  const anyKey = random.chance(0.5);
  const logged = { ...put(key, "").op, ...(anyKey && { extra: { anyKey } }) };
  if (draw < 97) return examiner.write(logged, () => client.put(key, "", { anyKey }));
  const keys = random.chance(0.3) ? key : { prefix: `${name}\0` };
  return examiner.write(del(keys).op, () => client.delete(keys));
}

type Changed = Extract<CommandResult, { readonly kind: "streamChange" }>;

function drawSettings(random: Random): StreamCreateOptions {
  const all = {
    keepMs: random.pick([0, 300, 1_500]),
    keepBytes: random.pick([0, 10, 80]),
    keepRecords: random.pick([0, 1, 5, 20]),
    deleteEmptyMs: random.pick([0, 100, 1_000]),
    requireFence: random.chance(0.3),
  };
  return Object.fromEntries(Object.entries(all).filter(() => random.chance(0.35)));
}

/** Appends alone, or in a transaction that appends twice and may read a range. */
async function appendTo(run: Retention, client: Client, name: string): Promise<unknown> {
  const { examiner, ledger, names, random } = run;
  const lastMs = ledger.last.streams.find(Buffer.from(name))?.chunks.at(-1)?.timestampMs;
  const time =
    lastMs !== undefined && random.chance(0.2) ? { timestampMs: lastMs + random.between(-1, 1) } : null;
  const records = (): NewRecord[] =>
    Array.from({ length: random.between(1, 3) }, () => `r${(run.records += 1)}`).map((body) => ({
      body,
      headers: headersOf(body),
      ...time,
    }));
  const conditions = {
    ...(random.chance(0.15) ? { matchSeq: ledger.last.streams.find(Buffer.from(name))?.next ?? 0 } : {}),
    ...(random.chance(0.2) ? { fence: random.pick(FENCES) } : {}),
  };
  const own = records();
  const operations = [append(name, own, conditions), append(random.pick(names), records())];
  // The leader adds the timestamp.
  const logged = operations.map(({ op }) => ({ ...op, timestampMs: undefined }));
  if (random.chance(0.7)) {
    const step = await examiner.write(logged[0] as object, () => client.stream(name).append(own, conditions));
    if (step?.command?.kind === "append" && (step.command.timestampMs ?? 0) > (time?.timestampMs ?? Infinity))
      throw new Error(`entry ${step.index} has a later time than ${shown(time)}`);
    return step;
  }
  const gets = random.chance(0.5) ? [get({ prefix: name }, { limit: 2, order: "descending" })] : [];
  const txn = client.txn().then(...operations, ...gets);
  return examiner.write({ then: [...logged, ...gets.map(({ op }) => op)] }, () => txn.commit());
}
