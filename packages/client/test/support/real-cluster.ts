import type { Client, NewRecord, Stream, StreamReadOptions, StreamRecord } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { ClusterOptions, LocalNodes } from "@raftkv/kit/cluster";

export interface RealCluster {
  readonly cluster: LocalNodes;
  /** A client that stays for the whole suite. */
  readonly client: Client;
  /** Gives a client that is closed with the suite at the latest. */
  readonly connect: () => Promise<Client>;
  /** Gives a stream with a name that no other test has. */
  readonly fresh: () => Stream<string>;
}

/** Starts a cluster in this process for the surrounding suite. */
export function realCluster(options: ClusterOptions = {}): RealCluster {
  let client: Client;
  let cluster: LocalNodes;
  let made = 0;
  before(async () => {
    cluster = await startCluster(options);
    client = await cluster.connect();
  });
  after(() => cluster.close());
  return {
    get cluster() {
      return cluster;
    },
    get client() {
      return client;
    },
    connect: () => cluster.connect(),
    fresh: () => client.stream(`stream-${(made += 1)}`),
  };
}

/** Gives the numbers in [from, to). */
export function numbers(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at);
}

/** Returns records whose bodies are the numbers in [from, to), each prefixed with `mark`. */
export function numbered(from: number, to: number, mark = ""): NewRecord[] {
  return numbers(from, to).map((seq) => ({ body: `${mark}${seq}` }));
}

/** Appends the records [from, to) as chunks of `size`. The chunk that begins with the record N has the time 1000 + N. */
export async function fill(stream: Stream, from: number, to: number, size: number, mark = ""): Promise<void> {
  const timed = numbers(from, to).map((seq) => ({
    body: `${mark}${seq}`,
    timestampMs: 1000 + seq - ((seq - from) % size),
  }));
  await stream.append(timed, { matchSeq: from });
}

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/**
 * Reads a stream, and returns the sequence numbers.
 * @throws {Error} a record's body is not its sequence number.
 */
export async function seqs(stream: Stream, options: StreamReadOptions = {}): Promise<number[]> {
  return (await all(stream.read(options))).map(checkedSeq);
}

export function checkedSeq(record: StreamRecord): number {
  if (record.text() !== String(record.seq))
    throw new Error(`the record ${record.seq} has the body ${record.text()}`);
  return record.seq;
}

/** Resolves when the leader has removed every chunk of a stream. */
export async function swept(client: Client, stream: Stream<string>): Promise<void> {
  await until("the chunks are gone", async () => (await client.count({ prefix: `${stream.name}\0` })) === 0);
}

/** Deletes a stream, and creates another one of its name. */
export async function recreate(stream: Stream, startSeq = 0): Promise<void> {
  await stream.delete();
  await until("the name is free", () =>
    stream.create({ startSeq }).then(
      () => true,
      (error: unknown) =>
        (error as { code: string }).code === "STREAM_DELETING" ? false : Promise.reject(error),
    ),
  );
}
