import { RaftKvError } from "@raftkv/client";
import type { Client, RecordHandler, Stream } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { recordsOf } from "@raftkv/kit/model";
import type { ModelStream } from "@raftkv/kit/model";
import { pause } from "@raftkv/kit/sim";
import { agrees, shown } from "../../ledger/agrees.js";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Ledger, Step } from "../../ledger/ledger.js";
import type { Stage, Workload } from "../workload.js";

const NAME = "consumer";
const INPUT = "consumer/input";
const OUTPUT = "consumer/output";
const POSITION = "consumer/position";
/** A copy may wait for another copy's lease, and then for what looks like an unfinished import. */
const LAST_CONSUMER = { limitMs: 60_000, everyMs: 100 };

/** Copies each record of a stream to another, while consumers come and go and the stream is trimmed and replaced (C12). */
export const consumer: Workload = {
  name: NAME,
  async start(stage) {
    const { ledger, load, pauseMs, random } = stage;
    const examiner = new Examiner(NAME, stage);
    const input = (await load.client()).stream(INPUT);
    const lossChance = random.pick([0, 0.03, 0.1]);
    let count = 0;
    load.loop(random.fork(), pauseMs, async () => {
      const records = Array.from({ length: random.between(1, 3) }, () => ({ body: `r${(count += 1)}` }));
      const seq = Math.max(0, (inputAt(ledger.last)?.next ?? 0) - random.below(6));
      await examiner.ask("write", (): Promise<unknown> => {
        if (!random.chance(lossChance)) return input.append(records);
        return random.chance(0.5) ? input.trim(seq) : input.delete();
      });
    });
    load.loop(random.fork(), pauseMs, () => readLag(ledger, examiner, input));
    for (let copies = random.pick([1, 2, 3, 3]); copies > 0; copies -= 1) {
      let client: Client | null = null;
      load.loop(random.fork(), 100, async () => {
        client ??= await load.client().catch(() => null);
        if (client === null) return;
        const stop = new AbortController();
        const running = consume(stage, client, stop.signal);
        await Promise.race([
          running,
          pause(random.magnitude(100, 8_000), { signal: load.signal }).catch(() => undefined),
        ]);
        // Closing the client is like a crash, because the copy cannot give up its lease.
        if (random.chance(0.3) && !load.isEnding) [, client] = [await client.close(), null];
        stop.abort(new RaftKvError("CLOSED", "the consumer is stopped"));
        await running;
      });
    }
  },
  async finish(stage, client) {
    const { ledger } = stage;
    const last = Buffer.from("last");
    await until(
      "the last record is appended",
      () => client.stream(INPUT).append([{ body: last }]),
      LAST_CONSUMER,
    );
    const stop = new AbortController();
    const running = (async (): Promise<void> => {
      while (!stop.signal.aborted) await consume(stage, client, stop.signal);
    })();
    const isDone = (): boolean => {
      const input = inputAt(ledger.last);
      const newest = input === null || input.first === input.next ? undefined : recordsOf(input).at(-1);
      return newest === undefined || outputAt(ledger.last).at(-1) === String(Buffer.from(newest.body));
    };
    await Promise.race([running, until("the consumer reaches the last record", isDone, LAST_CONSUMER)]);
    stop.abort(new RaftKvError("CLOSED", "the consumer is stopped"));
    await running;
    checkOutput(ledger);
  },
  judge: judgedAtOnce,
};

/** Runs one copy of the consumer until it is stopped or its stream is deleted. */
async function consume({ random }: Stage, client: Client, signal: AbortSignal): Promise<void> {
  const slowChance = random.pick([0, 0.05, 0.3]);
  const handler: RecordHandler = async (record, tx) => {
    // A slow handler lets another copy take over, and both then try to commit the same record.
    if (random.chance(slowChance)) await pause(random.magnitude(100, 1_500));
    // The handler reads no key, because a conflict on that key would hide a missing check of the position.
    tx.append(OUTPUT, [{ body: record.body }]);
  };
  const options = {
    batchSize: random.pick([1, 1, 4]),
    takeOverMs: random.pick([50, 50, 20_000]),
    skipTrimmed: true,
    signal,
  };
  try {
    await client.stream(INPUT).consume(POSITION, handler, options);
  } catch (error) {
    const isExpected = signal.aborted
      ? error instanceof RaftKvError
      : (error as RaftKvError).code === "STREAM_NOT_FOUND";
    if (!isExpected) throw error;
  }
}

/** The lag takes several reads, so it is judged only if neither stream has changed meanwhile. */
async function readLag(ledger: Ledger, examiner: Examiner, stream: Stream): Promise<void> {
  const before = ledger.last;
  const lag = await examiner.ask("read", () => stream.lag(POSITION));
  const [input, done] = [inputAt(before), outputAt(before).at(-1)];
  if (lag === undefined || input?.isDeleting !== false) return;
  if (input !== inputAt(ledger.last) || done !== outputAt(ledger.last).at(-1)) return;
  const records = recordsOf(input);
  const next = records.findIndex(({ body }) => String(Buffer.from(body)) === done) + 1;
  if (next === 0 || next < input.first) return;
  const timeAt = (at: number): number => (records[at] ?? records.at(-1))?.timestampMs ?? 0;
  const expected = { next, records: input.next - next, behindMs: timeAt(Infinity) - timeAt(next) };
  if (!agrees(expected, lag)) throw new Error(`the lag is ${shown(lag)} instead of ${shown(expected)}`);
}

function inputAt({ streams }: Step): ModelStream | null {
  return streams.find(Buffer.from(INPUT));
}

function outputAt({ streams }: Step): string[] {
  const output = streams.find(Buffer.from(OUTPUT));
  return output === null ? [] : recordsOf(output).map(({ body }) => String(Buffer.from(body)));
}

/** The output must repeat the input in order. It may lack only records that were gone when a later one was consumed. */
function checkOutput({ last, steps }: Ledger): void {
  const streams = new Map<number, ModelStream>();
  for (const stream of steps.map(inputAt)) if (stream !== null) streams.set(stream.id, stream);
  const input = [...streams].flatMap(([id, stream]) =>
    recordsOf(stream).map(({ body, seq }) => ({ id, seq, text: String(Buffer.from(body)) })),
  );
  const output = outputAt(last);
  let [taken, checked] = [0, 0];
  for (const step of steps) {
    const { first = 0, id = 0 } = inputAt(step) ?? {};
    for (const text of output.slice(checked, step.streams.find(Buffer.from(OUTPUT))?.next ?? 0)) {
      const at = input.findIndex((record, place) => place >= taken && record.text === text);
      if (at === -1)
        throw new Error(`entry ${step.index} consumes ${text} twice or out of order: ${output.join()}`);
      const skipped = input.slice(taken, at).find((record) => record.id === id && record.seq >= first);
      if (skipped !== undefined)
        throw new Error(`entry ${step.index} consumes ${text}, but skips ${skipped.text}`);
      [taken, checked] = [at + 1, checked + 1];
    }
  }
}
