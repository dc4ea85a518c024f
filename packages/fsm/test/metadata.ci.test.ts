// The metadata is the replicated state other than keys. A checkpoint stores it as named pieces, each of which is
// encoded in slices so that entries can be applied in between.

import { expect } from "chai";
import { seed } from "@raftkv/kit";
import type { CommandResult } from "@raftkv/fsm";
import { LOG_FORMAT, NewerFormatError, MetadataFormatError } from "@raftkv/fsm";
import { array, assert, boolean, constantFrom, nat, property, record } from "fast-check";
import { ByteReader } from "../dist/bytes/byte-reader.js";
import { written } from "../dist/bytes/byte-writer.js";
import { KeptResults } from "../dist/state/kept-results.js";
import { MachineState } from "../dist/state/machine-state.js";
import { resultBytes } from "../dist/command/result-codec.js";
import { DEFAULT_SETTINGS } from "../dist/state/settings.js";
import { bytes } from "./support/machine.js";

const entry = {
  key: bytes("key"),
  value: bytes("value"),
  createRevision: 2,
  modRevision: 2 ** 40,
  version: 3,
  lease: 4,
};
/** Sample results of many kinds. */
const RESULTS: CommandResult[] = [
  { kind: "put", revision: 2 ** 53 - 1, previous: null },
  { kind: "put", revision: 7, previous: entry },
  { kind: "delete", revision: 7, deleted: 2, previous: [entry, entry] },
  {
    kind: "txn",
    revision: 9,
    succeeded: true,
    results: [
      { kind: "put", previous: entry },
      { kind: "put", previous: null },
      { kind: "delete", deleted: 1, previous: [entry] },
      { kind: "get", entries: [entry], more: true, count: null },
      { kind: "get", entries: [], more: false, count: 0 },
      { kind: "txn", succeeded: false, results: [] },
    ],
  },
  { kind: "leaseGrant", lease: 5, ttlMs: 100 },
  { kind: "leaseRevoke", revision: 4, deleted: 0 },
  { kind: "leaseKeepAlive", leases: [{ lease: 1, ttlMs: 0 }] },
  { kind: "sessionOpen", session: 3, ttlMs: 4 },
  { kind: "sessionKeepAlive", ttlMs: 4 },
  { kind: "sessionClose" },
  { kind: "compact", floor: 8 },
  { kind: "catalogChange", version: 2 },
  { kind: "clock", leases: [1, 2], sessions: [3], deleted: 4 },
  { kind: "settingsChange", settings: { ...DEFAULT_SETTINGS, leasesMax: 3 } },
  { kind: "notKept", revision: 6 },
  { kind: "hashCheck" },
  { kind: "refused", code: "LEASE_NOT_FOUND", facts: { lease: 9 } },
  { kind: "refused", code: "PREDECESSOR_FAILED", facts: { predecessor: 9 } },
  { kind: "refused", code: "INVALID_ARGUMENT", facts: {} },
];

const encoded = (results: KeptResults): Uint8Array => written((writer) => results.write(writer));

function roundTripped(results: KeptResults): KeptResults {
  const reader = new ByteReader((message) => new MetadataFormatError(message));
  reader.open(encoded(results));
  const decoded = new KeptResults();
  decoded.read(reader);
  reader.end();
  return decoded;
}

describe("KeptResults", () => {
  it("round-trips results of each kind", () => {
    const kept = new KeptResults();
    // The numbers 1, 4, 7 and so on have results, so that the encoding has gaps.
    const numbered = RESULTS.map((result, i) => ({ number: 3 * i + 1, result }));
    for (const { number, result } of numbered) kept.set(number, result, resultBytes(result));
    const decoded = roundTripped(kept);
    for (const { number, result } of numbered) {
      expect(kept.get(number)).to.deep.equal(result);
      expect(decoded.get(number)).to.deep.equal(result);
      expect(decoded.has(number)).to.equal(true);
      expect(decoded.get(number + 1)).to.equal(null);
      expect(decoded.has(number + 1)).to.equal(false);
    }
    expect(decoded.bytes).to.equal(kept.bytes);
    expect(encoded(decoded)).to.deep.equal(encoded(kept));
  });

  it("shrinks its ring buffer once results are acknowledged", () => {
    const results = new KeptResults();
    for (let number = 1; number <= 10_000; number++) {
      results.set(number, { kind: "put", revision: number, previous: null }, 0);
    }
    // `span` is the number of slots in use, and `capacity` is a power of two.
    expect(results).to.include({ span: 10_000, capacity: 16_384 });
    results.forgetBelow(9_990);
    expect(results).to.include({ span: 11, capacity: 16 });
    for (let number = 9_990; number <= 10_000; number++)
      expect(results.get(number)).to.have.property("revision", number);
  });

  function expectSameAsModel(kept: KeptResults, model: ReadonlyMap<number, CommandResult>): void {
    // This window reaches beyond the kept results on both sides.
    for (let number = Math.max(0, kept.answeredBelow - 30); number < kept.answeredBelow + 60; number++) {
      expect(kept.get(number)).to.deep.equal(model.get(number) ?? null);
      expect(kept.has(number)).to.equal(model.has(number));
    }
    expect(kept.bytes).to.equal([...model.values()].reduce((sum, result) => sum + resultBytes(result), 0));
  }

  it("matches a Map after random sets and acknowledgments, also after encoding and decoding", () => {
    const anyChange = record({
      kind: constantFrom("set", "set", "forget"),
      ahead: nat(40),
      sampleIndex: nat(RESULTS.length - 1),
    });
    assert(
      property(array(anyChange, { maxLength: 100, size: "max" }), (changes) => {
        const kept = new KeptResults();
        const model = new Map<number, CommandResult>();
        for (const { kind, ahead, sampleIndex } of changes) {
          const number = kept.answeredBelow + ahead;
          const result = RESULTS[sampleIndex];
          if (kind === "forget") {
            // Half of these acknowledgments are stale, since `ahead` is at most 40.
            const below = number - 20;
            kept.forgetBelow(below);
            for (const one of model.keys()) if (one < below) model.delete(one);
          } else if (result !== undefined && !model.has(number)) {
            kept.set(number, result, resultBytes(result));
            model.set(number, result);
          }
        }
        expectSameAsModel(kept, model);
        expectSameAsModel(roundTripped(kept), model);
      }),
      { seed: seed() },
    );
  });
});

type Pieces = ReadonlyMap<string, Uint8Array>;

/** Reads an encoding of the state slice by slice, and joins the slices of each piece. */
class Encoding {
  readonly #slices: Iterator<readonly [name: string, bytes: Uint8Array]>;
  readonly #read: (readonly [name: string, bytes: Uint8Array])[] = [];

  constructor(state: MachineState, sliceBytes?: number) {
    this.#slices = state.encode(sliceBytes)[Symbol.iterator]();
  }

  readSlices(count: number): void {
    for (let left = count; left > 0; left--) {
      const next = this.#slices.next();
      if (next.done === true) return;
      this.#read.push([...next.value]);
    }
  }

  finish(): Pieces {
    this.readSlices(Infinity);
    const pieces = new Map<string, Uint8Array>();
    for (const [name, slice] of this.#read)
      pieces.set(name, Buffer.concat([pieces.get(name) ?? new Uint8Array(), slice]));
    return pieces;
  }
}

const piecesOf = (state: MachineState): Pieces => new Encoding(state).finish();
const stateFrom = (pieces: Pieces): MachineState => new MachineState(1, (name) => pieces.get(name) ?? null);
const emptyState = (): MachineState => stateFrom(new Map());

describe("MachineState (F3)", () => {
  // `leases.grant` and `sessions.open` take an id, a TTL and the log time, both in ms.
  it("F3: round-trips leases, sessions, their results and the log time", () => {
    const state = emptyState();
    state.logTimeMs = 2 ** 48 - 1;
    state.settings = { ...DEFAULT_SETTINGS, sessionsMax: 9 };
    state.leases.grant(5, 100, 7);
    state.leases.grant(9, 1, 7);
    state.sessions.open(11, 50, 7);
    const session = state.sessions.find(11);
    if (session === null) throw new Error("it was opened");
    for (const [i, result] of RESULTS.entries()) {
      state.sessions.record(session, i + 1, result, 1, state.settings);
    }
    const again = stateFrom(piecesOf(state));
    expect(piecesOf(again)).to.deep.equal(piecesOf(state));
    expect(again.logTimeMs).to.equal(state.logTimeMs);
    expect(again.settings).to.deep.equal(state.settings);
    expect(again.leases.list(8)).to.deep.equal(state.leases.list(8));
    expect(again.sessions.size).to.equal(1);
    expect(again.nextDueMs, "the deadline of lease 9").to.equal(7 + 1);
  });

  it("C5: encode yields slices of about the requested size", () => {
    const state = emptyState();
    for (let id = 1; id <= 3_000; id++) state.leases.grant(id, 10_000, id);
    const sizes = [...state.encode(1_000)].map(([, slice]) => slice.length);
    expect(Math.max(...sizes)).to.be.below(1_100);
    expect(sizes.length).to.be.above(20);
  });

  it("encodes sessions as docs/internals/command-format.md shows", () => {
    const state = emptyState();
    state.sessions.open(5, 10_000, 0);
    const session = state.sessions.find(5);
    if (session === null) throw new Error("it was opened");
    // At 2,000 ms the client acknowledges the numbers below 3, and its command 4 is a put at revision 9.
    state.sessions.touch(session, 3, 2_000);
    state.sessions.record(session, 4, { kind: "put", revision: 9, previous: null }, 9, state.settings);
    expect(Buffer.from(piecesOf(state).get("sessions") ?? []).toString("hex")).to.equal(
      "020105904ee05d030101010900",
    );
  });

  it("has no piece for what was never used, so that older members encode the same bytes (F10)", () => {
    expect([...piecesOf(emptyState()).keys()]).to.deep.equal([
      "catalog",
      "clock",
      "leases",
      "sessions",
      "settings",
    ]);
  });

  it("rejects a piece that is empty, truncated, too long or of another format, and names it", () => {
    const state = emptyState();
    state.leases.grant(5, 100, 7);
    state.sessions.open(11, 50, 7);
    const whole = piecesOf(state);
    for (const name of ["clock", "leases", "sessions", "settings"]) {
      const piece = whole.get(name) ?? new Uint8Array();
      const decodeWith = (replacement: Uint8Array) => stateFrom(new Map(whole).set(name, replacement));
      // A piece begins with its format, which is 2.
      const ofFormat = (format: number): Uint8Array => Uint8Array.of(format, ...piece.subarray(1));
      const truncated = piece.subarray(0, piece.length - 1);
      const tooLong = Uint8Array.of(...piece, 0);
      for (const damaged of [truncated, tooLong, ofFormat(1), new Uint8Array()]) {
        expect(() => decodeWith(damaged))
          .to.throw(MetadataFormatError, `the piece ${name}`)
          .with.property("code", "BAD_SMALL_STATE");
      }
      expect(() => decodeWith(ofFormat(3)))
        .to.throw(NewerFormatError, `the piece ${name} is of format 3`)
        .with.property("code", "NEWER_FORMAT");
    }
  });

  it("stores a raised log format, and rejects one that is too new", () => {
    const state = emptyState();
    const before = piecesOf(state).get("settings");
    state.settings = { ...state.settings, logFormat: LOG_FORMAT };
    const raised = piecesOf(state);
    expect(raised.get("settings")).not.to.deep.equal(before);
    expect(stateFrom(raised).settings.logFormat).to.equal(LOG_FORMAT);
    state.settings = { ...state.settings, logFormat: LOG_FORMAT + 1 };
    expect(() => stateFrom(piecesOf(state))).to.throw(NewerFormatError, `up to ${LOG_FORMAT}`);
  });
});

describe("MachineState.encode while the state changes", () => {
  const FIRST_ID = 101;
  const CHANGES_FROM_MS = 200;

  /** Returns a state with these leases and sessions, whose ids count from `FIRST_ID`. */
  function stateWith(items: readonly { isLease: boolean }[]): MachineState {
    const state = emptyState();
    for (const [at, { isLease }] of items.entries()) {
      if (isLease) state.leases.grant(FIRST_ID + at, 50, 0);
      else state.sessions.open(FIRST_ID + at, 50, 0);
    }
    return state;
  }

  type Change = (state: MachineState, target: { id: number; nowMs: number }) => void;
  /** Each change leaves the state alone if its `id` does not exist. A new item takes the time as its id. */
  const CHANGES = {
    grantLease: ({ leases }, { nowMs }) => leases.grant(nowMs, 70, nowMs),
    keepLeaseAlive: ({ leases }, { id, nowMs }) => leases.keepAlive(id, nowMs),
    removeLease: ({ leases }, { id }) => leases.remove(id),
    attachKey: ({ leases }, { id }) => leases.keysChanged(id, 1),
    openSession: ({ sessions }, { nowMs }) => sessions.open(nowMs, 70, nowMs),
    touchSession: ({ sessions }, { id, nowMs }) => {
      const session = sessions.find(id);
      const answeredBelow = nowMs - CHANGES_FROM_MS;
      if (session !== null) sessions.touch(session, answeredBelow, nowMs);
    },
    recordResult: ({ sessions, settings }, { id, nowMs }) => {
      const session = sessions.find(id);
      const result: CommandResult = { kind: "put", revision: nowMs, previous: null };
      if (session !== null) sessions.record(session, session.results.end, result, nowMs, settings);
    },
    closeSession: ({ sessions }, { id }) => sessions.close(id),
    beginTerm: (state) => state.beginTerm(1),
  } satisfies Record<string, Change>;

  const anyItems = array(record({ isLease: boolean() }), { maxLength: 12 });
  const anyStep = record({
    kind: constantFrom(...(Object.keys(CHANGES) as (keyof typeof CHANGES)[])),
    itemIndex: nat(12),
    slicesBefore: nat(2),
  });
  const anySteps = array(anyStep, { maxLength: 40, size: "max" });
  const anySliceBytes = constantFrom(1, 20, 1_000);

  it("C5: captures the state at its call, despite changes before the last slice is read", () => {
    assert(
      property(anyItems, anySteps, anySliceBytes, (items, steps, sliceBytes) => {
        const state = stateWith(items);
        const original = piecesOf(state);
        // Two encodings are under way at once, and are read in turns.
        const even = new Encoding(state, sliceBytes);
        const odd = new Encoding(state, sliceBytes);
        for (const [at, { kind, itemIndex, slicesBefore }] of steps.entries()) {
          (at % 2 === 0 ? even : odd).readSlices(slicesBefore);
          const change: Change = CHANGES[kind];
          change(state, { id: FIRST_ID + itemIndex, nowMs: CHANGES_FROM_MS + at });
        }
        expect(even.finish()).to.deep.equal(original);
        expect(odd.finish()).to.deep.equal(original);
        // The finished encodings leave nothing behind, so the changed state round-trips too.
        expect(piecesOf(stateFrom(piecesOf(state)))).to.deep.equal(piecesOf(state));
      }),
      { seed: seed() },
    );
  });
});
