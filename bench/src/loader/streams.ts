import { setTimeout as delay } from "node:timers/promises";
import type { Stream } from "@raftkv/client";
import { Caller } from "./caller.js";
import type { Job } from "./protocol.js";
import type { Run } from "./run.js";
import { clientOf } from "./target.js";
import type { Target } from "./target.js";

/** The writer stays at most this many records ahead of the slowest follower. */
const FOLLOW_WINDOW = 1_000;

/** Records are counted in groups, because reading the clock costs as much as reading a record. */
const COUNTED_TOGETHER = 1_000;

/** The stream handles of each connection, by prefix and number. */
const handles = new WeakMap<Target, Map<string, Stream[]>>();

/** Returns a cached handle, because a real program would keep its handles too. */
function streamOf(target: Target, { stream: prefix, streams }: Job, number = 0): Stream {
  const kept = handles.get(target)?.get(prefix)?.[number];
  if (kept !== undefined) return kept;
  const all = Array.from({ length: streams }, (_, each) => clientOf(target).stream(prefix + each));
  handles.set(target, (handles.get(target) ?? new Map<string, Stream[]>()).set(prefix, all));
  return all[number] as Stream;
}

/** Appends one batch to a random stream. The records differ, so that compression cannot merge them. */
export function appendToStream(caller: Caller): Promise<unknown> {
  const { job, target } = caller;
  const stream = streamOf(target, job, Math.floor(Math.random() * job.streams));
  return stream.append(caller.nextValues().map((body) => ({ body })));
}

/** Runs one ordered writer that keeps `clients` records in flight. */
export async function writeStream(run: Run): Promise<void> {
  const target = run.targets[0] as Target;
  const writer = streamOf(target, run.job).writer();
  const write = async (_: unknown, index: number): Promise<void> => {
    const caller = new Caller(run.job, target, index);
    while (!run.isStopping) {
      const begin = performance.now();
      await writer.append([{ body: caller.nextValue() }]);
      run.done(begin);
    }
  };
  await Promise.all(Array.from({ length: run.job.clients }, write));
  await writer.close();
}

/**
 * Runs one writer and `clients` followers. Each delivered record is an operation, timed from its append.
 * @throws {Error} a follower missed a record or received one twice.
 */
export async function followStream(run: Run): Promise<void> {
  const { clients, connections } = run.job;
  const stream = streamOf(run.targets[0] as Target, run.job);
  const caller = new Caller(run.job, run.targets[0] as Target, 0);
  const { next: start } = await stream.append([{ body: caller.nextValue() }]);
  const reached = Array.from({ length: clients }, () => start);
  const followers = reached.map(async (_, index) => {
    const followed = streamOf(run.targets[index % connections] as Target, run.job);
    for await (const { seq, body } of followed.read({ from: { seq: start }, follow: true })) {
      if (seq !== reached[index])
        throw new Error(`a follower got record ${seq} in place of ${reached[index]}`);
      // An empty record marks the end, so every follower has to receive all earlier records.
      if (body.length === 0) return;
      reached[index] = seq + 1;
      run.done(new DataView(body.buffer, body.byteOffset).getFloat64(0, true));
    }
  });
  const writer = stream.writer();
  for (let next = start; !run.isStopping;) {
    const room = Math.min(...reached) + FOLLOW_WINDOW - next;
    if (room < FOLLOW_WINDOW / 2) await delay(1);
    else {
      for (const end = next + room; next < end; next += 1) {
        const body = Buffer.from(caller.nextValue());
        body.writeDoubleLE(performance.now());
        writer.append([{ body }]).catch((error: unknown) => run.failed(error));
      }
    }
  }
  await writer.append([{ body: "" }]);
  await Promise.all([writer.close(), ...followers]);
}

/** Reads the whole stream. @throws {Error} the sequence numbers have a gap. */
export async function readStream(run: Run): Promise<void> {
  let next = 0;
  let begin = performance.now();
  for await (const { seq } of streamOf(run.targets[0] as Target, run.job).read()) {
    if (seq !== next) throw new Error(`record ${seq} came in place of ${next}`);
    next += 1;
    if (next % COUNTED_TOGETHER !== 0) continue;
    run.done(begin, COUNTED_TOGETHER);
    begin = performance.now();
  }
  run.done(begin, next % COUNTED_TOGETHER);
}
