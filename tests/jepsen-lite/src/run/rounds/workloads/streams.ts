import { append, increment } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { outcomeOf } from "./generator.js";
import type { Depth, Generator, Load, Reach } from "./generator.js";

const STREAMS = 4;
const BATCH_MAX = 12;
const UNDER_WAY = 3;
/** A trim keeps at most this many records, and a "recent" check reads this many. */
const RECENT = 400;
const BODY_BYTES_MAX = 300;

/** A stream, with the known bounds of its first and next sequence numbers. */
interface Owned {
  readonly name: string;
  /** If true, each append is a transaction that also increments a counter. Otherwise a pipelined writer is used. */
  readonly isCounted: boolean;
  readonly first: Bounds;
  readonly next: Bounds;
}

interface Bounds {
  /** The highest value that was acknowledged or read. */
  promised: number;
  /** The highest value that was requested, regardless of the outcome. */
  asked: number;
}

/**
 * Checks that acknowledged records survive, trimmed records stay gone, and each counter matches its stream. A record's
 * body is derived from its sequence number, so any record can be verified and a delayed append is harmless.
 */
export class Streams implements Generator {
  readonly name = "streams";
  acknowledged = 0;
  readonly #streams: readonly Owned[] = Array.from({ length: STREAMS }, (_, at) => ({
    name: `streams/${at}`,
    isCounted: at % 2 === 0,
    first: { promised: 0, asked: 0 },
    next: { promised: 0, asked: 0 },
  }));

  async run(load: Load): Promise<void> {
    await Promise.all(this.#streams.map((owned) => this.#write(load, owned, load.random.fork())));
  }

  async check({ client }: Reach, _random: Random, depth: Depth): Promise<string[]> {
    const found = await Promise.all(this.#streams.map((owned) => wrongIn(client, owned, depth)));
    return found.flat();
  }

  async #write(load: Load, owned: Owned, random: Random): Promise<void> {
    const { first, name, next } = owned;
    const stream = load.client.stream(name);
    while (await load.goesOn()) {
      const failure = await this.#appendSome(load.client, owned, random);
      // An earlier append with an unknown outcome was applied after all.
      if (failure?.code === "APPEND_CONDITION") next.promised = Math.max(next.promised, failure.nextSeq ?? 0);
      if (failure?.code === "APPEND_CONDITION" && (failure.nextSeq ?? 0) < next.promised)
        load.found(
          `${name}: its next number is ${failure.nextSeq}, though ${next.promised} were acknowledged`,
        );
      if (next.promised === 0 || !random.chance(0.05)) continue;
      const seq = Math.max(0, next.promised - random.below(RECENT));
      first.asked = Math.max(first.asked, seq);
      if ((await outcomeOf(stream.trim(seq))).kind === "done") first.promised = Math.max(first.promised, seq);
    }
  }

  /** Resolves with the first error, if any. */
  async #appendSome(client: Client, { isCounted, name, next }: Owned, random: Random) {
    const matchSeq = next.promised;
    const writer = isCounted ? null : client.stream(name).writer({ matchSeq, maxBatchRecords: BATCH_MAX });
    let end = matchSeq;
    const appends = Array.from({ length: isCounted ? 1 : UNDER_WAY }, async () => {
      const records = Array.from({ length: random.between(1, BATCH_MAX) }, (_, at) => ({
        body: bodyOf(name, end + at),
      }));
      const reached = (end += records.length);
      next.asked = Math.max(next.asked, reached);
      const counted = () =>
        client
          .txn()
          .then(append(name, records, { matchSeq }), increment(`${name}/count`, records.length))
          .commit();
      const outcome = await outcomeOf<unknown>(writer === null ? counted() : writer.append(records));
      if (outcome.kind !== "done") return outcome.error;
      this.acknowledged += 1;
      next.promised = Math.max(next.promised, reached);
      return null;
    });
    return (await Promise.all(appends)).find((error) => error !== null);
  }
}

function bodyOf(name: string, seq: number): string {
  return `${name} ${seq} `.padEnd((seq * 37) % BODY_BYTES_MAX, String(seq));
}

async function wrongIn(
  client: Client,
  { first, isCounted, name, next }: Owned,
  depth: Depth,
): Promise<string[]> {
  const wrong: string[] = [];
  const stream = client.stream(name);
  const counted = async (): Promise<number> => Number((await client.get(`${name}/count`))?.text() ?? 0);
  // An append with an unknown outcome may still be applied between these reads.
  const [before, info, after] = [await counted(), await stream.info(), await counted()];
  const now = { first: info?.first ?? 0, next: info?.next ?? 0 };
  if (isCounted && (now.next < before || now.next > after))
    wrong.push(`${name}: it has ${now.next} records, and its key counts ${after}`);
  for (const [what, bounds] of [
    ["first", first],
    ["next", next],
  ] as const) {
    if (now[what] < bounds.promised || now[what] > bounds.asked)
      wrong.push(
        `${name}: its ${what} number is ${now[what]}, not from ${bounds.promised} to ${bounds.asked}`,
      );
    bounds.promised = now[what];
  }
  if (info === null) return wrong;
  let seq = Math.max(now.first, first.asked, depth === "all" ? 0 : now.next - RECENT);
  for await (const record of stream.read({ from: { seq }, end: { seq: now.next } })) {
    if (record.seq !== seq || Buffer.from(record.body).toString() !== bodyOf(name, seq))
      return [...wrong, `${name}: record ${seq} is missing or wrong`];
    seq += 1;
  }
  return seq < now.next ? [...wrong, `${name}: its records end before ${seq}, not ${now.next}`] : wrong;
}
