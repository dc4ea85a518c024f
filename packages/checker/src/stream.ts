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

class StreamCheck {
  read = 0;
  readonly #key: string;
  readonly #findings: StreamFinding[] = [];
  readonly #publishes: readonly Publish[];
  readonly #consumes: readonly Consume[];
  readonly #trims: readonly Trim[];
  readonly #fences: readonly Fence[];
  /** The sequence number of each append's first record, as reported by its response or by a read. */
  readonly #firsts = new Map<Publish, number>();
  readonly #bodies = new Map<number, string>();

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
    return this.#bodies.size;
  }

  check(): StreamFinding[] {
    for (const publish of this.#publishes)
      if (publish.outcome === "ok" && publish.first !== null) this.#place(publish, publish.first, publish);
    this.#placeWhatWasRead();
    const tailAt = this.#tails();
    for (const consume of this.#consumes) this.#checkRead(consume, tailAt(consume.call));
    this.#checkOrder(tailAt);
    this.#checkGaps();
    return this.#findings;
  }

  #find(kind: StreamFinding["kind"], operation: StreamOperation, reason: string): void {
    this.#findings.push({ kind, key: this.#key, operation, reason });
  }

  /** Records that an append starts at `first`, and reports conflicts with earlier observations. */
  #place(publish: Publish, first: number, witness: StreamOperation): void {
    const known = this.#firsts.get(publish);
    if (known !== undefined) {
      if (known !== first)
        this.#find("repeated", witness, `the append of ${publish.bodies[0]} is at ${known} and at ${first}`);
      return;
    }
    this.#firsts.set(publish, first);
    for (const [offset, body] of publish.bodies.entries()) {
      const other = this.#bodies.get(first + offset);
      if (other === undefined) this.#bodies.set(first + offset, body);
      else this.#find("differs", witness, `number ${first + offset} is both ${other} and ${body}`);
    }
  }

  #placeWhatWasRead(): void {
    const owners = new Map<string, readonly [Publish, number]>();
    for (const publish of this.#publishes)
      for (const [offset, body] of publish.bodies.entries()) owners.set(body, [publish, offset]);
    for (const consume of this.#consumes) {
      for (const [seq, body] of consume.records ?? []) {
        this.read += 1;
        const [publish, offset = 0] = owners.get(body) ?? [];
        if (publish === undefined || publish.call > endOf(consume))
          this.#find("unexpected", consume, `nobody had appended ${body}`);
        else if (publish.outcome === "fail" || (publish.outcome === "ok" && publish.first === null))
          this.#find("unexpected", consume, `the append of ${body} was refused`);
        else this.#place(publish, seq - offset, consume);
      }
    }
  }

  /** Returns a function that gives the stream's minimum length at a history position, based on earlier responses. */
  #tails(): (position: number) => number {
    const observed = [
      ...this.#publishes.flatMap((each) =>
        each.outcome === "ok" && each.first !== null
          ? [{ at: endOf(each), tail: each.first + each.bodies.length }]
          : [],
      ),
      ...this.#consumes.map((each) => ({ at: endOf(each), tail: (each.records?.at(-1)?.[0] ?? -1) + 1 })),
    ].sort((a, b) => a.at - b.at);
    let tail = 0;
    for (const each of observed) each.tail = tail = Math.max(tail, each.tail);
    return (position) => {
      let [low, high] = [0, observed.length];
      while (low < high) {
        const middle = (low + high) >> 1;
        if ((observed[middle]?.at ?? 0) < position) low = middle + 1;
        else high = middle;
      }
      return observed[low - 1]?.tail ?? 0;
    };
  }

  #checkRead(consume: Consume, tail: number): void {
    const highest = (trims: readonly Trim[]): number =>
      trims.reduce((most, { seq }) => Math.max(most, seq), 0);
    const mayBeGone = highest(this.#trims.filter(({ call }) => call < endOf(consume)));
    const gone = highest(this.#trims.filter((trim) => endOf(trim) < consume.call));
    let next = consume.from;
    for (const [seq] of consume.records ?? []) {
      if (seq < gone) return this.#find("trimmed", consume, `it got ${seq} after the trim below ${gone}`);
      if (seq < next) this.#find("repeated", consume, `it got ${seq} when ${next} was due`);
      else if (seq > Math.max(next, mayBeGone))
        this.#find("skipped", consume, `it got ${seq} when ${next} was due`);
      next = seq + 1;
    }
    if (consume.toTail && Math.max(next, mayBeGone) < tail)
      this.#find("lost", consume, `it ended before ${next}, though the stream had reached ${tail}`);
  }

  #checkOrder(tailAt: (position: number) => number): void {
    const writers = new Map<string, number>();
    for (const publish of this.#publishes) {
      const first = this.#firsts.get(publish);
      if (first === undefined) continue;
      const { call, matchSeq, writer } = publish;
      const least = Math.max(tailAt(call), writer === null ? 0 : (writers.get(writer) ?? 0));
      if (first < least)
        this.#find("out of order", publish, `it got ${first}, though earlier appends reach ${least}`);
      if (writer !== null) writers.set(writer, first + publish.bodies.length);
      if (matchSeq !== null && first !== matchSeq)
        this.#find("condition", publish, `it got ${first} and asked for ${matchSeq}`);
      const newer = this.#fenceAgainst(publish);
      if (newer !== undefined)
        this.#find("condition", publish, `it carried ${publish.fence} after ${newer.fence} was set`);
    }
  }

  /** Returns a newer fence that had certainly replaced the append's token before the append was called, if any. */
  #fenceAgainst({ call, fence }: Publish): Fence | undefined {
    const own = this.#fences.find((each) => each.fence === fence);
    if (own === undefined) return undefined;
    return this.#fences.find((each) => each.call > endOf(own) && endOf(each) < call);
  }

  /** Checks for gaps in the sequence numbers. Only unread appends with an unknown outcome can explain a gap. */
  #checkGaps(): void {
    const unseen = this.#publishes.filter((each) => each.outcome === "unknown" && !this.#firsts.has(each));
    let spare = unseen.reduce((sum, { bodies }) => sum + bodies.length, 0);
    let next = 0;
    for (const [publish, first] of [...this.#firsts].sort((a, b) => a[1] - b[1])) {
      spare -= Math.max(0, first - next);
      if (spare < 0)
        return this.#find("gap", publish, `no append can have the numbers from ${next} up to ${first}`);
      next = Math.max(next, first + publish.bodies.length);
    }
  }
}
