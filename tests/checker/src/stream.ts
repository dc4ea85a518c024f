import { firstIndexWhere } from "./binary-search.js";
import { endOf, splitByKey } from "./history.js";
import type { Consume, Fence, Publish, StreamOperation, Trim } from "./history.js";
import { validateHistory } from "./validate.js";

export interface StreamFinding {
  readonly kind:
    | "lost"
    | "repeated"
    | "differs"
    | "unexpected"
    | "skipped"
    | "gap"
    | "out of order"
    | "condition"
    | "trimmed";
  readonly key: string;
  readonly operation: StreamOperation;
  readonly reason: string;
}

export interface StreamResult {
  readonly ok: boolean;
  readonly findings: readonly StreamFinding[];
  /** The number of records whose sequence number is known. */
  readonly appended: number;
  /** The number of records returned by all reads. A history without any proves nothing, so it is not `ok`. */
  readonly read: number;
}

/**
 * Checks that acknowledgements and reads agree on one sequence of records per stream. Records and sequence numbers must
 * correspond one to one. An append's records must be contiguous and follow all previously acknowledged records. Only
 * trims may remove records.
 * @throws {HistoryError} the history is malformed or has operations other than stream operations.
 */
export function checkStreams(history: readonly StreamOperation[]): StreamResult {
  validateHistory(history, ["publish", "consume", "trim", "fence"]);
  const streams = [...splitByKey(history)].map(([key, operations]) => new StreamCheck(key, operations));
  const findings = streams.flatMap((stream) => stream.check());
  const appended = streams.reduce((sum, stream) => sum + stream.appended, 0);
  const read = streams.reduce((sum, stream) => sum + stream.read, 0);
  return { ok: findings.length === 0 && read > 0, findings, appended, read };
}

function wasRefused({ first, outcome }: Publish): boolean {
  return outcome === "fail" || (outcome === "ok" && first === null);
}

/** Tells how far the responses prove a stream to have grown. A tail is the sequence number after the last record. */
class ProvenTails {
  /** The responses in history order. Each has the highest tail that it or an earlier one has shown. */
  readonly #proofs: { readonly at: number; tail: number }[] = [];

  constructor(publishes: readonly Publish[], consumes: readonly Consume[]) {
    for (const publish of publishes)
      if (publish.outcome === "ok" && publish.first !== null)
        this.#proofs.push({ at: endOf(publish), tail: publish.first + publish.bodies.length });
    for (const consume of consumes) {
      const lastSeq = consume.records?.at(-1)?.[0];
      this.#proofs.push({ at: endOf(consume), tail: lastSeq === undefined ? 0 : lastSeq + 1 });
    }
    this.#proofs.sort((a, b) => a.at - b.at);
    let highest = 0;
    for (const proof of this.#proofs) {
      highest = Math.max(highest, proof.tail);
      proof.tail = highest;
    }
  }

  /** Returns the highest tail that was shown before a position in the history, by binary search. */
  before(position: number): number {
    const count = firstIndexWhere(0, this.#proofs.length, (index) => this.#proofs[index]!.at >= position);
    return this.#proofs[count - 1]?.tail ?? 0;
  }
}

/**
 * Checks one stream. It first gives each append (`publish`) its sequence numbers, taken from its response or from a
 * read (`consume`), and then checks the reads, the order of the appends and the gaps between them.
 */
class StreamCheck {
  read = 0;
  readonly #key: string;
  readonly #findings: StreamFinding[] = [];
  readonly #publishes: readonly Publish[];
  readonly #consumes: readonly Consume[];
  readonly #trims: readonly Trim[];
  readonly #fences: readonly Fence[];
  /** The sequence number of each append's first record, as reported by its response or by a read. */
  readonly #firstSeqs = new Map<Publish, number>();
  readonly #bodiesBySeq = new Map<number, string>();

  constructor(key: string, operations: readonly StreamOperation[]) {
    this.#key = key;
    this.#publishes = operations.filter((each) => each.op === "publish");
    this.#consumes = operations
      .filter((each) => each.op === "consume")
      .filter(({ outcome }) => outcome === "ok");
    this.#trims = operations.filter((each) => each.op === "trim").filter(({ outcome }) => outcome !== "fail");
    this.#fences = operations
      .filter((each) => each.op === "fence")
      .filter(({ outcome }) => outcome !== "fail");
  }

  get appended(): number {
    return this.#bodiesBySeq.size;
  }

  check(): StreamFinding[] {
    for (const publish of this.#publishes)
      if (publish.outcome === "ok" && publish.first !== null) this.#place(publish, publish.first, publish);
    this.#placeWhatWasRead();
    const tails = new ProvenTails(this.#publishes, this.#consumes);
    for (const consume of this.#consumes) this.#checkRead(consume, tails.before(consume.call));
    this.#checkOrder(tails);
    this.#checkGaps();
    return this.#findings;
  }

  #report(kind: StreamFinding["kind"], operation: StreamOperation, reason: string): void {
    this.#findings.push({ kind, key: this.#key, operation, reason });
  }

  /** Records that an append starts at `first`, and reports conflicts with earlier observations. */
  #place(publish: Publish, first: number, observer: StreamOperation): void {
    const earlierFirst = this.#firstSeqs.get(publish);
    if (earlierFirst !== undefined) {
      if (earlierFirst !== first)
        this.#report(
          "repeated",
          observer,
          `the append of ${publish.bodies[0]} is at ${earlierFirst} and at ${first}`,
        );
      return;
    }
    this.#firstSeqs.set(publish, first);
    for (const [offset, body] of publish.bodies.entries()) {
      const other = this.#bodiesBySeq.get(first + offset);
      if (other === undefined) this.#bodiesBySeq.set(first + offset, body);
      else this.#report("differs", observer, `number ${first + offset} is both ${other} and ${body}`);
    }
  }

  #placeWhatWasRead(): void {
    const originsByBody = new Map<string, { publish: Publish; offset: number }>();
    for (const publish of this.#publishes)
      for (const [offset, body] of publish.bodies.entries()) originsByBody.set(body, { publish, offset });
    for (const consume of this.#consumes) {
      for (const [seq, body] of consume.records ?? []) {
        this.read += 1;
        const origin = originsByBody.get(body);
        if (origin === undefined || origin.publish.call > endOf(consume))
          this.#report("unexpected", consume, `nobody had appended ${body}`);
        else if (wasRefused(origin.publish))
          this.#report("unexpected", consume, `the append of ${body} was refused`);
        else this.#place(origin.publish, seq - origin.offset, consume);
      }
    }
  }

  #checkRead(consume: Consume, tail: number): void {
    const highestTrim = (trims: readonly Trim[]): number =>
      trims.reduce((most, { seq }) => Math.max(most, seq), 0);
    const maybeTrimmedBelow = highestTrim(this.#trims.filter(({ call }) => call < endOf(consume)));
    const surelyTrimmedBelow = highestTrim(this.#trims.filter((trim) => endOf(trim) < consume.call));
    let nextSeq = consume.from;
    for (const [seq] of consume.records ?? []) {
      if (seq < surelyTrimmedBelow)
        return this.#report("trimmed", consume, `it got ${seq} after the trim below ${surelyTrimmedBelow}`);
      if (seq < nextSeq) this.#report("repeated", consume, `it got ${seq} when ${nextSeq} was due`);
      else if (seq > Math.max(nextSeq, maybeTrimmedBelow))
        this.#report("skipped", consume, `it got ${seq} when ${nextSeq} was due`);
      nextSeq = seq + 1;
    }
    if (consume.toTail && Math.max(nextSeq, maybeTrimmedBelow) < tail)
      this.#report("lost", consume, `it ended before ${nextSeq}, though the stream had reached ${tail}`);
  }

  #checkOrder(tails: ProvenTails): void {
    const writerTails = new Map<string, number>();
    for (const publish of this.#publishes) {
      const first = this.#firstSeqs.get(publish);
      if (first === undefined) continue;
      const { call, matchSeq, writer } = publish;
      const writerTail = writer === null ? 0 : (writerTails.get(writer) ?? 0);
      const firstMin = Math.max(tails.before(call), writerTail);
      if (first < firstMin)
        this.#report("out of order", publish, `it got ${first}, though earlier appends reach ${firstMin}`);
      if (writer !== null) writerTails.set(writer, first + publish.bodies.length);
      if (matchSeq !== null && first !== matchSeq)
        this.#report("condition", publish, `it got ${first} and asked for ${matchSeq}`);
      const newerFence = this.#supersedingFence(publish);
      if (newerFence !== undefined)
        this.#report("condition", publish, `it carried ${publish.fence} after ${newerFence.fence} was set`);
    }
  }

  /** Returns a newer fence that had certainly replaced the append's token before the append was called, if any. */
  #supersedingFence({ call, fence }: Publish): Fence | undefined {
    const carriedFence = this.#fences.find((each) => each.fence === fence);
    if (carriedFence === undefined) return undefined;
    return this.#fences.find((each) => each.call > endOf(carriedFence) && endOf(each) < call);
  }

  /** Checks for gaps in the sequence numbers. Only unread appends with an unknown outcome can explain a gap. */
  #checkGaps(): void {
    const unseenAppends = this.#publishes.filter(
      (each) => each.outcome === "unknown" && !this.#firstSeqs.has(each),
    );
    let unseenRecordsLeft = unseenAppends.reduce((sum, { bodies }) => sum + bodies.length, 0);
    let nextSeq = 0;
    for (const [publish, first] of [...this.#firstSeqs].sort((a, b) => a[1] - b[1])) {
      unseenRecordsLeft -= Math.max(0, first - nextSeq);
      if (unseenRecordsLeft < 0)
        return this.#report("gap", publish, `no append can have the numbers from ${nextSeq} up to ${first}`);
      nextSeq = Math.max(nextSeq, first + publish.bodies.length);
    }
  }
}
