// The clients of one run of the workload, and what they have seen.
import { KV } from "@raftkv/etcd";
import type { Init, RangeResponse, RequestOp } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { Machine } from "@raftkv/kit/sim";
import type { Stage } from "../workload.js";
import { describe, judgeCalls, makeCall } from "./calls.js";
import type { Call, Kind } from "./calls.js";
import { liveLease } from "./leases.js";
import { Link, Members } from "./members.js";
import { Model } from "./model.js";
import { ALL_KEYS, Requests } from "./requests.js";
import { Stream, judgeStream } from "./streams.js";

export const NAME = "etcd-model";
/** Clients come back this soon, so that they meet a restarted member before it has caught up. */
const RECONNECT_MS = 40;
const STREAM_MS = [300, 5_000] as const;
/** This is less than the shortest request timeout, and than the shortest life of a member's own session. */
const EARLY_MS = 900;
/** The writers stop after this many calls, because a member with a slow snapshot could otherwise never catch up. */
const CALLS_MAX = 2_500;
const AFTER_FAULTS = { limitMs: 30_000, everyMs: 50 };

export class Clients {
  readonly #calls: Call[] = [];
  readonly #streams: Stream[] = [];
  readonly #stage: Stage;
  readonly #random: Random;
  readonly #members: Members;
  readonly #requests: Requests;
  /** The open stream at each place in the list of members. */
  readonly #watching = new Map<number, Stream>();
  /** The puts that a member gave up long before their deadline. Only a node that is about to end may do that. */
  readonly #givenUp: { readonly call: Call; readonly process: Machine["process"] | undefined }[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#random = stage.random;
    this.#members = new Members(stage.cluster);
    this.#requests = new Requests(stage.random, this.#members);
  }

  /** Starts a writer, a reader and a watcher at each member, and a client of leases. */
  start(): void {
    const { cluster, load, pauseMs, random } = this.#stage;
    const links = cluster.names.map((_, place) => this.#link(place));
    for (const [place, writing] of links.entries()) {
      const [reading, watching] = [this.#link(place), this.#link(place)];
      load.loop(random, Math.min(pauseMs, 400), () => this.#write(writing, place));
      load.loop(random, pauseMs, () => this.#read(reading));
      load.loop(random, RECONNECT_MS, () => this.#watch(watching, place));
    }
    const leasing = links.map((_, place) => this.#link(place));
    let leases = 0;
    load.loop(random, 1_000, async () => {
      await this.#count(() => liveLease((leases += 1), random.chance(0.5), () => random.pick(leasing)));
    });
  }

  /** Checks that every member with data serves again, and then judges all calls and streams by the history. */
  async finish(): Promise<void> {
    const { cluster } = this.#stage;
    const links = cluster.names
      .map((_, place) => this.#link(place))
      .filter(({ member }) => cluster.settings.get(member)?.witness !== true);
    for (const link of links) {
      await this.#insist(link, "write", this.#requests.put());
      await this.#insist(link, "serializable", { request_range: { ...ALL_KEYS, serializable: true } });
    }
    let model = new Model([]);
    // The last member's history is the longest. The others are judged by it, like every stream.
    for (const link of links) model = await this.#readHistory(link);
    judgeCalls(this.#calls, model);
    for (const stream of this.#streams) judgeStream(stream, model);
    for (const { call, process } of this.#givenUp)
      if (process?.isAlive === true)
        throw new Error(`${describe(call)} is given up long before its deadline (C10)`);
  }

  /** Writes once or several times at once, and then often looks at the same member for the writes. */
  async #write(link: Link, place: number): Promise<void> {
    if (this.#calls.length > CALLS_MAX) return;
    const random = this.#random;
    const write = async (delayMs: number): Promise<void> => {
      if (delayMs > 0) await pause(delayMs);
      const process = this.#stage.cluster.machines.get(link.member)?.process;
      const earlier = this.#calls.findLast(
        ({ answer, kind, sent }) => kind === "write" && answer !== null && sent.member === link.member,
      );
      const call = await this.#call(link, "write", this.#requests.write());
      // The earlier write has kept the member's session alive, and a session always keeps the result of a plain put.
      const isEarly = earlier !== undefined && this.#stage.cluster.world.nowMs < earlier.sent.atMs + EARLY_MS;
      if (
        isEarly &&
        call.request.request_put?.prev_kv === false &&
        call.error?.message.endsWith("timed out") === true
      )
        this.#givenUp.push({ call, process });
      const stream = this.#watching.get(place);
      if (stream !== undefined && random.chance(0.3)) this.#steer(stream);
    };
    await Promise.all(
      Array.from({ length: random.pick([1, 1, 2, 4]) }, (_, at) => write(at * random.below(10))),
    );
    // The writer does not wait for this read, so that reads pile up at a member that lags.
    if (random.chance(0.5))
      this.#stage.load.alongside(
        async () => void (await this.#call(link, "serializable", this.#requests.read(true))),
      );
  }

  async #read(link: Link): Promise<void> {
    const serializable = this.#random.chance(0.5);
    const kind = serializable ? "serializable" : "linearizable";
    let call = await this.#call(link, kind, this.#requests.read(serializable));
    while (call.error?.message.includes("ECONN") === true && !this.#stage.load.isEnding) {
      await pause(this.#random.between(1, 2 * RECONNECT_MS));
      call = await this.#call(link, kind, this.#requests.read(serializable));
    }
    // The next page is read as Kubernetes reads it, because the member has kept its count (E1).
    for (let range = call.request.request_range; range !== null; range = call.request.request_range) {
      const { header, kvs, more } = (call.answer?.response.response_range ?? {}) as Partial<RangeResponse>;
      if (more !== true) return;
      const key = Buffer.concat([kvs?.at(-1)?.key as Uint8Array, Buffer.of(0)]);
      const page = { ...range, key, revision: range.revision || header?.revision };
      call = await this.#call(link, kind, { request_range: page });
    }
  }

  async #watch(link: Link, place: number): Promise<void> {
    const { cluster, load } = this.#stage;
    if (cluster.settings.get(link.member)?.witness === true) return pause(STREAM_MS[0]);
    const stream = this.#open(link);
    const endMs = load.nowMs() + this.#random.between(...STREAM_MS);
    this.#watching.set(place, stream);
    stream.create(this.#requests.watch());
    while (!stream.isOver && !load.isEnding && load.nowMs() < endMs) {
      await Promise.race([stream.ended, pause(this.#random.magnitude(2, 1_000))]);
      this.#steer(stream);
    }
    await stream.close();
  }

  /** Sends a few requests on a stream, in any order. */
  #steer(stream: Stream): void {
    const random = this.#random;
    do {
      const { canceled, creations, ids } = stream;
      const open = ids.filter((id) => !canceled.has(id));
      if (random.chance(0.55)) stream.askForProgress();
      else if (creations.length - canceled.size < 3)
        stream.create({ ...this.#requests.watch(), watch_id: random.pick([0, 1_000 + creations.length]) });
      else if (open.length > 0) stream.cancel(random.pick(open));
    } while (random.chance(0.4));
  }

  async #readHistory(link: Link): Promise<Model> {
    const attempt = async (): Promise<Model | null> => {
      const latest = (await link.call(KV.Range, ALL_KEYS)).header?.revision ?? 0;
      const stream = this.#open(link);
      stream.create({ ...ALL_KEYS, start_revision: 1, prev_kv: true });
      stream.askForProgress();
      await until(
        "the progress request is answered",
        () => stream.isOver || stream.progress > 0,
        AFTER_FAULTS,
      );
      await stream.close();
      return stream.progress < latest ? null : new Model(stream.responses.flatMap(({ events }) => events));
    };
    return until(`${link.member} tells its history`, attempt, AFTER_FAULTS);
  }

  async #insist(link: Link, kind: Kind, request: Init<RequestOp>): Promise<void> {
    const { load } = this.#stage;
    for (const endMs = load.nowMs() + AFTER_FAULTS.limitMs; ; await pause(AFTER_FAULTS.everyMs)) {
      const call = await this.#call(link, kind, request);
      if (call.error === null) return;
      if (load.nowMs() > endMs)
        throw new Error(`${describe(call)} fails after the faults: ${call.error.message}`);
    }
  }

  async #call(link: Link, kind: Kind, request: Init<RequestOp>): Promise<Call> {
    const at = this.#calls.length;
    await this.#count(() => makeCall(link, kind, request, this.#calls));
    return this.#calls[at] as Call;
  }

  /** The load only counts these operations and their answers, because its history has no form for etcd's requests. */
  async #count(act: () => Promise<unknown>): Promise<void> {
    await this.#stage.load.ask(NAME, 0, { op: "txn", key: NAME, steps: [] }, () => act().then(() => ({})));
  }

  #open(link: Link): Stream {
    link.close();
    const stream = new Stream(link);
    stream.ended.catch((error: unknown) => this.#stage.cluster.world.fail(error));
    this.#streams.push(stream);
    return stream;
  }

  #link(place: number): Link {
    const link = new Link(this.#members, place);
    this.#stage.load.atClose(() => link.close());
    return link;
  }
}
