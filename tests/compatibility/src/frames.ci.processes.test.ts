import { Random, byTier, seed, skipFor } from "@raftkv/kit";
import * as forClients from "@raftkv/protocol";
import * as forPeers from "@raftkv/protocol/peer";
import { expect } from "chai";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { LAST_RELEASE } from "./releases.js";

const today = { ...forClients, ...forPeers };
type Protocol = typeof today;
type GroupId = Parameters<Protocol["encodePeerFrame"]>[0];

const GROUP = 1 as GroupId;
/** These numbers lie around the points at which the encoding changes. */
const COUNTS = [0, 5, 6, 7, 8, 16, 31, 32, 53].flatMap((bits) => [2 ** bits - 1, 2 ** bits]).slice(0, -1);
const NUMBERS = [...COUNTS, ...COUNTS.map((count) => -count), 0.5, -0.5, Infinity, NaN];
const SMALL_SIZES = [0, 1, 15, 16, 31, 32, 63, 64, 255, 256, 2_040, 4_000, 8_160];
const ALL_SIZES = [...SMALL_SIZES, 65_535, 65_536, 150_000];
/** The last two are halves of a surrogate pair. */
const CHARACTERS = ["a", "é", "€", "𝄞", "\ud834", "\udd1e"];

class Draw {
  readonly #random = new Random(seed());

  pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)] as T;
  }

  list<T>(lengthMax: number, item: () => T): T[] {
    return Array.from({ length: this.#random.below(lengthMax + 1) }, item);
  }

  size(): number {
    return this.pick(this.#random.below(50) === 0 ? ALL_SIZES : SMALL_SIZES);
  }

  bytes(): Buffer {
    return Buffer.alloc(this.size(), Buffer.of(this.#random.below(256), 0xff, this.#random.below(256)));
  }

  /** Draws a value of any kind that a frame can hold. */
  value(depth = 0): unknown {
    const scalars = [
      () => this.pick([null, true, false]),
      () => this.pick(NUMBERS),
      () => this.bytes(),
      () => new Uint8Array(this.bytes()),
      () => this.pick(CHARACTERS).repeat(this.size()) + this.pick(["", ...CHARACTERS]),
    ];
    return this.pick<() => unknown>(
      depth > 2 ? scalars : [...scalars, () => this.list(20, () => this.value(depth + 1))],
    )();
  }

  entry(): forClients.KeyValue {
    const [createRevision = 0, modRevision = 0, version = 0] = [0, 1, 2].map(() => this.pick(COUNTS));
    return { key: this.bytes(), value: this.bytes(), createRevision, modRevision, version, lease: version };
  }
}

function columnsOf(
  entries: readonly forClients.KeyValue[],
): Parameters<Protocol["rangeReply"]>[2]["entries"] {
  const numbers = entries.flatMap(({ key, value, createRevision, modRevision, version, lease }) =>
    [
      [0, key.length, 0, value.length],
      [createRevision, modRevision, version, lease],
    ].flat(),
  );
  const sources = entries.flatMap(({ key, value }) => [key as Buffer, value as Buffer]);
  return { length: entries.length, sources, numbers: Float64Array.from(numbers) };
}

describe(`frames, beside those of ${LAST_RELEASE.version}`, function () {
  let released: Protocol;

  before(async function () {
    skipFor(this, whyNoReleasedBuild(LAST_RELEASE));
    const build = await releasedBuild(LAST_RELEASE);
    released = { ...(await build.load("@raftkv/protocol")), ...(await build.load("@raftkv/protocol/peer")) };
  });

  /** Compares only after all frames are written, so that a frame which a later one overwrites fails too (J). */
  function compare(
    drawEncoder: (draw: Draw) => (protocol: Protocol) => readonly forClients.PackedFrame[],
  ): void {
    const draw = new Draw();
    const encoders = Array.from({ length: byTier(300, 2_000) }, () => drawEncoder(draw));
    const messagesOf = (protocol: Protocol): Buffer[][] =>
      encoders.map((encode) => encode(protocol).map((frame) => protocol.withHead(frame, true)));
    const expected = messagesOf(released);
    const differing = messagesOf(today).findIndex(
      (parts, round) => !Buffer.concat(parts).equals(Buffer.concat(expected[round] ?? [])),
    );
    expect(differing, `the first round that differs, with seed ${seed()}`).to.equal(-1);
  }

  it("have the same bytes for values of every kind", () =>
    compare((draw) => {
      const message = draw.list(20, () => draw.value());
      return (protocol) => [protocol.encodePeerFrame(GROUP, [message])];
    }));

  it("have the same bytes for requests", () =>
    compare((draw) => {
      const [entries, by] = [draw.list(20, () => draw.entry()), draw.pick(NUMBERS)];
      return ({ encodeRequests, getRequest, incrementRequest, putRequest }) => {
        const requests = entries.flatMap(({ key, value, version }) => [
          putRequest(version, 5_000, key, value),
          getRequest(version, 0, key, true),
          incrementRequest(version, 0, key, by),
        ]);
        return [encodeRequests(requests, { session: 3, answeredBelow: entries.length })];
      };
    }));

  it("have the same bytes for replies, with ranges among them", () =>
    compare((draw) => {
      const ranges = draw.list(3, () => draw.list(20, () => draw.entry()));
      return ({ encodeReplies, getReply, putReply, rangeReply }) => {
        const replies = ranges.flatMap((entries, id) => [
          rangeReply(id, 9, { entries: columnsOf(entries), more: false, count: entries.length }),
          getReply(id, 9, entries[0] ?? null),
          putReply(id, 9),
        ]);
        return encodeReplies(replies, 100_000);
      };
    }));

  it("have the same bytes for a watch's events", () =>
    compare((draw) => {
      const entries = draw.list(20, () => draw.entry());
      const watchIds = [1, ...draw.list(20, () => draw.pick(COUNTS))];
      const events = entries.map((entry) => {
        const previous = draw.pick([null, draw.entry()]);
        return { kind: draw.pick(["put", "delete"] as const), ...entry, previous };
      });
      return (protocol) => {
        const Wrapped = protocol === today ? today.WireEvent : Reflect.get(protocol, "EncodedEvent");
        // All events fit into one frame, since the releases may end a frame at different events.
        return protocol.encodeWatchEvents(
          watchIds,
          events.map((event) => new Wrapped(event)),
          2 ** 30,
        );
      };
    }));
});
