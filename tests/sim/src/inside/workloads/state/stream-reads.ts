// The reads of the workload `retention` (C11).
import { RaftKvError, recordsOfKey, streamOfKey } from "@raftkv/client";
import type { Client, RecordHeaders, StreamReadOptions, StreamRecord } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { infoOf, recordsOf } from "@raftkv/kit/model";
import type { ModelRecord, ModelStream } from "@raftkv/kit/model";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { agrees, shown } from "../../ledger/agrees.js";
import { all } from "../../ledger/examiner.js";
import type { Step } from "../../ledger/ledger.js";
import type { Retention } from "./retention.js";

export function readStream(run: Retention, client: Client): Promise<void> {
  const { examiner, names, random } = run;
  const name = random.pick(names);
  if (random.chance(0.7)) return readRecords(run, client, name);
  if (random.chance(0.2)) return readChunks(run, client, name);
  if (random.chance(0.2))
    return examiner.read(
      { tail: name },
      () => client.stream(name).tail(),
      (step) => {
        const { chunks = [], next = 0 } = streamAt(step, name) ?? {};
        return { next, timestampMs: chunks.at(-1)?.timestampMs ?? 0 };
      },
    );
  if (random.chance(0.4))
    return examiner.read(
      { info: name },
      () => client.stream(name).info(),
      (step) => {
        const stream = streamAt(step, name);
        return stream === null ? null : infoOf(Buffer.from(name), stream);
      },
    );
  const prefix = name.slice(0, random.pick([-1, name.length]));
  const options = {
    limit: random.pick([1, 2, 9]),
    pageSize: random.pick([0, 1]),
    ...(random.chance(0.5) && { after: random.pick(names) }),
  };
  const listAt = ({ streams }: Step): object[] =>
    streams.all().filter((info) => {
      const text = Buffer.from(info.name).toString();
      return text.startsWith(prefix) && text > (options.after ?? "");
    });
  const { index } = examiner.known;
  const list = async (): Promise<unknown> => {
    const infos = await all(client.streams({ prefix }, options));
    // Pages are read one by one, so together they need not show one moment.
    const lists =
      options.pageSize === 0 ? [] : run.ledger.steps.slice(index).map((step) => shown(listAt(step)));
    if (new Set(lists).size > 1) throw new NothingDone();
    return infos;
  };
  return examiner.read({ prefix, ...options }, list, (step) => listAt(step).slice(0, options.limit));
}

export function headersOf(body: string): RecordHeaders {
  return body.endsWith("0") ? { of: body } : {};
}

/** Decodes a stream's records from its keys, as a program does that finds them in a range or a watch. */
function readChunks({ examiner }: Retention, client: Client, name: string): Promise<void> {
  const send = async (): Promise<unknown> => {
    const { entries } = await client.getRange({ prefix: `${name}\0` });
    const chunks = entries.filter(
      ({ key, value }) => value.length > 0 && agrees(Buffer.from(name), streamOfKey(key)),
    );
    return chunks.flatMap(({ key, value }) => recordsOfKey({ key, value })?.map((record) => record.toJSON()));
  };
  return examiner.read({ chunks: name }, send, ({ streams }) => {
    const stream = streams.find(Buffer.from(name));
    return stream === null ? [] : recordsOf({ ...stream, chunks: stream.chunks.slice(stream.swept) });
  });
}

function streamAt({ streams }: Step, name: string): ModelStream | null {
  const stream = streams.find(Buffer.from(name));
  return stream?.isDeleting === false ? stream : null;
}

async function readRecords(
  { examiner, ledger, random }: Retention,
  client: Client,
  name: string,
): Promise<void> {
  const options = drawOptions(random, streamAt(ledger.last, name));
  const { index } = examiner.known;
  const records: StreamRecord[] = [];
  const answer = await examiner.ask("read", async () => {
    const reading = client.stream(name).read(options);
    const timer =
      options.follow === true ? setTimeout(() => reading.close(), random.magnitude(50, 2_000)) : undefined;
    try {
      if (random.chance(0.5)) for await (const record of reading) records.push(record);
      else for await (const batch of reading.batches()) records.push(...batch);
    } finally {
      clearTimeout(timer);
    }
    return records;
  });
  if (answer === undefined) return;
  for (const record of records)
    if (shown(record.headers) !== shown(headersOf(record.text())))
      throw new Error(`record ${record.text()} has the headers ${shown(record.headers)}`);
  const states = [...new Set(ledger.steps.slice(index).map((step) => streamAt(step, name)))];
  const code = answer instanceof RaftKvError ? answer.code : null;
  // The answer is exact if the stream has not changed. Otherwise a read may combine several of its states.
  const isRight =
    states.length === 1 && options.follow !== true
      ? agrees(selected(states[0] ?? null, options), answer, true)
      : isPossible(states, options, records, code);
  if (isRight) return;
  const got = records.map(({ body, seq, timestampMs }) => ({ seq, timestampMs, body }));
  const told = states.map((stream) => stream && { id: stream.id, first: stream.first, next: stream.next });
  throw new Error(
    `a stream is read wrongly: ${name} with ${shown(options)} gives\n${shown(got)} and ${code ?? "no error"}, while it was\n${shown(told)}`,
  );
}

function drawOptions(random: Random, stream: ModelStream | null): StreamReadOptions {
  const { chunks = [], first = 0, next = 0 } = stream ?? {};
  const seq = (): { seq: number } => ({ seq: random.between(Math.max(1, first - 2), next + 1) });
  const time = (): { timestampMs: number } => ({
    timestampMs: (chunks.at(-1 - random.below(4))?.timestampMs ?? 1) + random.between(-1, 1),
  });
  const from = random.pick([null, "first", seq(), seq(), time(), { last: random.below(6) }] as const);
  const how = random.pick([{ follow: true }, { order: "descending" }, { order: "ascending" }, {}] as const);
  return {
    ...how,
    ...(from === null ? {} : { from }),
    ...(random.chance(0.25) ? { end: random.pick([seq(), time()]) } : {}),
    ...(random.chance(0.25) ? { limit: random.between(1, 5) } : {}),
    ...(random.chance(0.2) ? { maxBytes: random.between(1, 12) } : {}),
    skipTrimmed: random.chance(0.4),
  };
}

/** Returns what a read gives if the stream does not change: the records, or the error. */
function selected(stream: ModelStream | null, options: StreamReadOptions): ModelRecord[] | object {
  if (stream === null) return { code: "STREAM_NOT_FOUND" };
  const { end, from, limit, maxBytes = Infinity, order, skipTrimmed } = options;
  const sign = order === "descending" ? -1 : 1;
  /** Returns how far a record lies beyond a place, in the direction of the read. */
  const beyond = (record: ModelRecord, place: NonNullable<typeof end>): number =>
    sign * ("seq" in place ? record.seq - place.seq : record.timestampMs - place.timestampMs);
  let records = recordsOf(stream).filter(({ seq }) => seq >= stream.first);
  if (from === "first") records = sign < 0 ? records.slice(0, 1) : records;
  else if (from !== undefined && "last" in from)
    records = records.filter(({ seq }) => seq >= stream.next - from.last);
  else if (from !== undefined) {
    const endSeq = end !== undefined && "seq" in end ? end.seq : Infinity;
    if ("seq" in from && sign > 0 && from.seq < Math.min(stream.first, endSeq) && skipTrimmed !== true)
      return { code: "STREAM_TRIMMED", nextSeq: stream.first };
    records = records.filter((record) => beyond(record, from) >= 0);
  }
  if (sign < 0) records.reverse();
  let bytes = 0;
  return records
    .filter((record) => end === undefined || beyond(record, end) < 0)
    .filter(({ body }, at) => (bytes += body.length) <= maxBytes || at === 0)
    .slice(0, limit);
}

/** The records must all come from one stream, in order, and may skip only trimmed records, and only if asked to. */
function isPossible(
  states: readonly (ModelStream | null)[],
  { end, follow, from, limit, maxBytes, order, skipTrimmed }: StreamReadOptions,
  records: readonly StreamRecord[],
  code: string | null,
): boolean {
  const ids = new Set(states.map((stream) => stream?.id));
  if (code === "STREAM_NOT_FOUND" && ids.size === 1 && !ids.has(undefined)) return false;
  if (records.length === 0 && (code === "STREAM_NOT_FOUND" || (code === null && follow === true)))
    return true;
  return [...ids].some((id) => {
    const own = states.filter((stream): stream is ModelStream => stream !== null && stream.id === id);
    const [oldest, newest] = [own[0], own.at(-1)];
    if (oldest === undefined || newest === undefined) return false;
    const all = new Map(recordsOf(newest).map((record) => [record.seq, record]));
    if (!records.every((record) => record.seq >= oldest.first && agrees(all.get(record.seq) ?? null, record)))
      return false;
    if (order === "descending")
      return records.every(({ seq }, at) => at === 0 || seq === (records[at - 1]?.seq ?? 0) - 1);
    let wanted = typeof from === "object" && "seq" in from ? from.seq : null;
    for (const { seq } of records) {
      const isSkip = skipTrimmed === true && seq > (wanted ?? 0) && seq <= newest.first;
      if (wanted !== null && seq !== wanted && !isSkip) return false;
      wanted = seq + 1;
    }
    if (code === "STREAM_TRIMMED") return skipTrimmed !== true && (wanted ?? 0) < newest.first;
    const mayEndEarly =
      code !== null || follow === true || (end ?? maxBytes) !== undefined || records.length === limit;
    return mayEndEarly || wanted === null || Math.max(wanted, newest.first) >= oldest.next;
  });
}
