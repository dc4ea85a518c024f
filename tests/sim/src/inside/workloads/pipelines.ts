// Short-lived appenders and stream writers, which report to callbacks and are then flushed or closed (C3, C4).
import { append } from "@raftkv/client";
import type { Appender, Client, RaftKvError, StreamWriter } from "@raftkv/client";
import { recordsOf } from "@raftkv/kit/model";
import type { ModelStream } from "@raftkv/kit/model";
import { pause } from "@raftkv/kit/sim";
import { Examiner } from "../ledger/examiner.js";
import type { Stage } from "./workload.js";

const NAME = "pipelines";

export async function startPipelines(stage: Stage): Promise<void> {
  const { load, pauseMs, random } = stage;
  const [examiner, client] = [new Examiner(NAME, stage), await load.client()];
  let count = 0;
  load.loop(random, 2 * pauseMs, async () => {
    await examiner.ask("write", () => fill(stage, client, `${NAME}/${(count += 1)}`));
  });
}

async function fill({ ledger, random }: Stage, client: Client, name: string): Promise<void> {
  const stream = client.stream(name);
  const stored = (): ModelStream | null => ledger.last.streams.find(Buffer.from(name));
  const bodies = Array.from({ length: random.between(1, 8) }, (_, at) => String(at));
  const errors: (RaftKvError | null)[] = [];
  const report = (_result: unknown, error: RaftKvError | null): unknown => errors.push(error);
  const limits = { maxBatchRecords: random.pick([2, 100]), maxBatchBytes: random.pick([16, 1_000]) };
  const [isWriter, lingerMs] = [random.chance(0.5), random.pick([0, 100])];
  let pipeline: Appender | StreamWriter;
  if (isWriter) {
    const writer = (pipeline = stream.writer({ ...limits, lingerMs, batchTimeoutMs: 3_000 }));
    for (const body of bodies) {
      await writer.append([{ body }], report);
      if (body !== "0" || lingerMs === 0) continue;
      await pause(lingerMs / 2);
      if (stored() !== null) throw new Error(`the writer of ${name} does not linger`);
    }
    const tooMany = Array.from({ length: stream.limits.records + 1 }, () => ({ body: "" }));
    if (random.chance(0.1) && (await writer.append(tooMany).catch(() => null)) !== null)
      throw new Error(`${name} takes more records than its limit`);
  } else {
    const appender = (pipeline = client.appender({ defaultCallback: report, batchTimeoutMs: 3_000 }));
    for (const body of bodies) appender.append([append(name, [{ body }])]).catch(() => undefined);
    // Closing would reject the batches that still wait for a place in the pipeline.
    await appender.flush();
  }
  await random.pick([
    () => pipeline.flush(),
    () => pipeline.close(),
    () => pipeline[Symbol.asyncDispose](),
  ])();
  const found = stored();
  const texts = found === null ? [] : recordsOf(found).map(({ body }) => Buffer.from(body).toString());
  const isWrong = (error: RaftKvError | null, at: number): boolean =>
    error === null ? at >= texts.length : error.outcomeKnown && at < texts.length;
  if (
    errors.length !== bodies.length ||
    errors.some(isWrong) ||
    texts.some((text, at) => text !== bodies[at])
  )
    throw new Error(
      `${name} has ${texts.join()} of ${bodies.join()}, and was told ${errors.map((one) => one?.code ?? "ok").join()}`,
    );
  if (
    found?.chunks.some(({ bytes, count }) => count > limits.maxBatchRecords || bytes > limits.maxBatchBytes)
  )
    throw new Error(`a batch of ${name} exceeds ${JSON.stringify(limits)}`);
  await stream.delete();
}
