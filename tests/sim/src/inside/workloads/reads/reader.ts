import type { Random } from "@raftkv/kit";
import { EVERYTHING, Op, REPLY_ERROR, getRequest, rangeRequest, txnRequest } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { ErrorReply, KeyRange, KeyValue, Reply, TxnGet } from "@raftkv/protocol";
import { ALL_HOT, rangeAround } from "./keys.js";
import type { NodeLink, Request } from "./node-link.js";
import { describeEntry, textOf } from "./timeline.js";
import type { Answer, State, Timeline } from "./timeline.js";

type Told = Omit<Answer, "what" | "after">;

/** Sends linearizable reads of every kind, and writes down what their answers claim. */
export class Reader {
  /** The highest compaction floor that any client has been told. */
  floor = 0;
  readonly #timeline: Timeline;
  readonly #random: Random;

  constructor(timeline: Timeline, random: Random) {
    this.#timeline = timeline;
    this.#random = random;
  }

  /** Reads `key`, or a range around it. */
  read(link: NodeLink, key: string): void {
    const random = this.#random;
    const revision = random.chance(0.2) ? this.#someRevision() : 0;
    if (random.chance(0.65)) return this.get(link, key, revision);
    const range = random.chance(0.3) ? ALL_HOT : rangeAround(key, random);
    if (revision !== 0 || random.chance(0.5)) this.#range(link, range, revision);
    else this.#transaction(link, key, range);
  }

  get(link: NodeLink, key: string, revision: number): void {
    const { floor } = this;
    const what = `the get of ${JSON.stringify(key)}${revision === 0 ? "" : ` at revision ${revision}`}`;
    const encode: Request["encode"] = (id, ms) => getRequest(id, ms, Buffer.from(key), true, revision);
    this.#ask(link, { what, op: "read", encode }, revision, (reply) => {
      if (reply.op !== Op.get) return null;
      // A range may still read such a revision, if its connection holds that revision (S8).
      if (revision !== 0 && revision < floor)
        throw new Error(`${what} is answered, although a client had been told of the compaction to ${floor}`);
      const shown = reply.value === null ? "nothing" : describeEntry({ ...reply, value: reply.value });
      const data = { shown, expected: (state: State) => state.get(key) ?? "nothing" };
      if (revision !== 0) return [{ kind: "past", revision, data }];
      // A get may pass entries that leave its key alone, so the revision in its reply need not be the latest (R28).
      return [
        { kind: "past", revision: reply.revision, data },
        { kind: "unreported", revision: 0, data },
      ];
    });
  }

  #range(link: NodeLink, range: KeyRange, revision: number): void {
    const what = `the range from ${textOf(range.start)}${revision === 0 ? "" : ` at revision ${revision}`}`;
    const query = { ...EVERYTHING, range, linearizable: true, revision };
    const encode: Request["encode"] = (id, ms) => rangeRequest(id, ms, query);
    this.#ask(link, { what, op: "read", encode }, revision, (reply) => {
      if (reply.op !== Op.range || (revision !== 0 && reply.revision !== revision)) return null;
      const data = { shown: listed(reply.entries), expected: (state: State) => within(state, range) };
      return [{ kind: revision === 0 ? "latest" : "past", revision: reply.revision, data }];
    });
  }

  /** Reads the range if `key` exists. Otherwise it reads only that key. */
  #transaction(link: NodeLink, key: string, range: KeyRange): void {
    const one = singleKey(Buffer.from(key));
    const get = (keys: KeyRange): TxnGet => ({ kind: "get", ...EVERYTHING, range: keys });
    const exists = { range: one, target: "version", relation: ">", operand: 0 } as const;
    const txn = { compares: [exists], then: [get(range)], else: [get(one)] };
    const what = `the transaction that tests ${JSON.stringify(key)}`;
    this.#ask(link, { what, op: "read", encode: (id, ms) => txnRequest(id, ms, txn) }, 0, (reply) => {
      if (reply.op !== Op.txn || reply.results[0]?.kind !== "get") return null;
      const shown = `${reply.succeeded} ${listed(reply.results[0].entries)}`;
      const expected = (state: State): string =>
        `${state.has(key)} ${within(state, state.has(key) ? range : one)}`;
      return [{ kind: "latest", revision: reply.revision, data: { shown, expected } }];
    });
  }

  /** `interpret` returns null for a reply that does not fit the request. */
  #ask(link: NodeLink, request: Request, revision: number, interpret: (reply: Reply) => Told[] | null): void {
    const after = this.#timeline.answers.length;
    link.send(request, (reply, what) => {
      const all = reply.op === REPLY_ERROR ? this.#refused(reply, revision) : interpret(reply);
      if (all === null) throw new Error(`${what} gets the reply ${JSON.stringify(reply)}`);
      for (const told of all) this.#timeline.told({ ...told, what, after });
    });
  }

  #refused({ code, floor, revision: latest }: ErrorReply, revision: number): Told[] | null {
    if (code === "FUTURE_REVISION" && latest !== null && latest < revision)
      return [{ kind: "latest", revision: latest }];
    if (code !== "COMPACTED" || floor === null || revision === 0 || revision >= floor) return null;
    this.floor = Math.max(this.floor, floor);
    return [{ kind: "past", revision: floor }];
  }

  /** Draws a revision near the newest one or the oldest one, where a node that lags answers differently. */
  #someRevision(): number {
    const random = this.#random;
    const edge = this.floor > 0 && random.chance(0.3) ? this.floor : this.#timeline.toldRevision;
    return Math.max(1, edge + random.pick([-5, -1, 0, 0, 0, 1]));
  }
}

function listed(entries: Iterable<KeyValue>): string {
  return `[${Array.from(entries, (entry) => `${textOf(entry.key)}: ${describeEntry(entry)}`).join(", ")}]`;
}

function within(state: State, { end, start }: KeyRange): string {
  const [from, to] = [textOf(start), end === null ? null : textOf(end)];
  const keys = [...state.keys()].filter((key) => from <= key && (to === null || key < to)).sort();
  return `[${keys.map((key) => `${key}: ${state.get(key)}`).join(", ")}]`;
}
