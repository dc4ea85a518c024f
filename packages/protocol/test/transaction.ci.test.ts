import {
  DEFAULT_LIMITS,
  EVERYTHING,
  Op,
  ProtocolError,
  TXN_DEPTH_MAX,
  decodeClientFrame,
  decodeNodeFrame,
  encodeReplies,
  encodeRequests,
  requestBytes,
  requestWeight,
  txnReply,
  txnRequest,
} from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { ClientFrame, Txn, TxnOp, TxnResult } from "@raftkv/protocol";
import type { Random } from "@raftkv/kit";
import { expect } from "chai";
import { Packr } from "msgpackr";
import { withSeed } from "./support/random.js";

const packr = new Packr({ useRecords: false });
const [a, b, c] = [Buffer.from("a"), Buffer.from("b"), Buffer.from("c")];
const limits = { ...DEFAULT_LIMITS, keyBytes: 10, valueBytes: 20, operationsInTxn: 6, frameRequests: 10 };

const put = (key: Buffer): TxnOp => ({ kind: "put", key, value: b, lease: 0, wantPrevious: false });
/** An `end` of null deletes everything from `start` on. */
const delRange = (start: Buffer, end: Buffer | null): TxnOp => ({
  kind: "delete",
  range: { start, end },
  wantPrevious: false,
});
const del = (key: Buffer): TxnOp => ({ kind: "delete", range: singleKey(key), wantPrevious: false });
const get: TxnOp = { kind: "get", range: { start: a, end: null }, ...EVERYTHING };
const nestedTxn = (then: readonly TxnOp[], otherwise: readonly TxnOp[] = []): TxnOp => ({
  kind: "txn",
  compares: [],
  then,
  else: otherwise,
});
const txnOf = (...then: TxnOp[]): Txn => ({ compares: [], then, else: [] });

/** Encodes the transaction as request 9 with a deadline of 5 ms, and decodes it as a node does. */
function roundTrip(sent: Txn, { predecessor = 0, nodeLimits = limits } = {}): ClientFrame {
  const wire = txnRequest(9, 5, sent, predecessor);
  const bytes = encodeRequests([wire]);
  expect(bytes.length).to.be.lessThanOrEqual(requestBytes(wire));
  return decodeClientFrame(bytes, nodeLimits);
}

function putAtDepth(depth: number): TxnOp {
  return depth === 0 ? put(a) : nestedTxn([putAtDepth(depth - 1)]);
}

describe("transactions", () => {
  it("every kind of compare and operation survives encoding and decoding", () => {
    const sent: Txn = {
      compares: [
        { range: singleKey(a), target: "value", relation: "=", operand: b },
        { range: { start: a, end: b }, target: "version", relation: "!=", operand: 0 },
        { range: { start: a, end: null }, target: "create", relation: "<", operand: 2 ** 40 },
        { range: singleKey(b), target: "mod", relation: ">", operand: 1 },
        { range: singleKey(b), target: "lease", relation: "=", operand: 1 },
      ],
      then: [
        { kind: "put", key: a, value: b, lease: 7, wantPrevious: true },
        { kind: "delete", range: { start: b, end: c }, wantPrevious: true },
        {
          kind: "get",
          range: { start: a, end: b },
          limit: 1,
          order: "descending",
          keysOnly: true,
          countOnly: true,
          minModRevision: 2,
          maxModRevision: 3,
          minCreateRevision: 4,
          maxCreateRevision: 5,
        },
        nestedTxn([get], [del(Buffer.from("x"))]),
      ],
      else: [delRange(c, null)],
    };
    const { requests, refused } = roundTrip(sent, { predecessor: 8, nodeLimits: DEFAULT_LIMITS });
    expect(refused).to.deep.equal([]);
    expect(requests).to.deep.equal([{ requestId: 9, op: Op.txn, deadlineMs: 5, predecessor: 8, ...sent }]);
  });

  it("every kind of result survives encoding and decoding", () => {
    const kv = { key: a, value: b, createRevision: 1, modRevision: 2, version: 3, lease: 4 };
    const result: TxnResult = {
      succeeded: true,
      results: [
        { kind: "put", previous: kv },
        { kind: "put", previous: null },
        { kind: "delete", deleted: 2, previous: [kv, kv] },
        { kind: "get", entries: [kv], more: true, count: 17 },
        { kind: "txn", succeeded: false, results: [{ kind: "get", entries: [], more: false, count: null }] },
      ],
    };
    const [frame] = encodeReplies([txnReply(9, 5, result)], 100_000);
    expect(decodeNodeFrame(frame!)).to.deep.equal({
      kind: "replies",
      replies: [{ requestId: 9, op: Op.txn, revision: 5, ...result }],
    });
  });

  it("results of the deepest transaction fit into a frame's depth", () => {
    const kv = { key: a, value: b, createRevision: 1, modRevision: 2, version: 3, lease: 4 };
    let result: TxnResult = {
      succeeded: true,
      results: [{ kind: "get", entries: [kv], more: false, count: 1 }],
    };
    for (let depth = 1; depth < TXN_DEPTH_MAX; depth += 1)
      result = { succeeded: true, results: [{ kind: "txn", ...result }] };
    const [frame] = encodeReplies([txnReply(9, 5, result)], 100_000);
    expect(decodeNodeFrame(frame!)).to.have.nested.property("replies[0].results").with.lengthOf(1);
  });

  it("are the bytes that docs/internals/protocol.md shows", () => {
    const frame = encodeRequests(
      [
        txnRequest(7, 5000, {
          compares: [{ range: singleKey(Buffer.from("k")), target: "version", relation: "=", operand: 0 }],
          then: [
            { kind: "put", key: Buffer.from("k"), value: Buffer.from("v"), lease: 0, wantPrevious: false },
          ],
          else: [],
        }),
      ],
      { session: 5, answeredBelow: 7 },
    );
    expect(frame.toString("hex")).to.equal(
      "930192050791970705cd13880091950201c4016bc000919501c4016bc40176000090",
    );
  });

  describe("limits (C7)", () => {
    it("operations are counted over compares, both branches and nested ones", () => {
      const compare = { range: singleKey(a), target: "version", relation: "=", operand: 0 } as const;
      const six: Txn = { compares: [compare], then: [get, nestedTxn([get], [get])], else: [get] };
      expect(roundTrip(six).refused).to.deep.equal([]);
      const [refused] = roundTrip({ ...six, else: [get, get] }).refused;
      expect(refused).to.include({ code: "TOO_LARGE", limit: 6 });
      expect(refused?.message).to.include("more operations than the 6");
      expect(requestWeight(txnRequest(9, 5, six)), "the request and its operations").to.equal(1 + 6);
    });

    it("a frame whose requests and operations together exceed frameRequests throws a ProtocolError", () => {
      const ofWeightFive = txnOf(get, put(a), put(b), put(c));
      const frame = (count: number): Buffer =>
        encodeRequests(Array.from({ length: count }, (_, i) => txnRequest(i + 1, 0, ofWeightFive)));
      expect(decodeClientFrame(frame(2), limits).requests.length).to.equal(2);
      expect(() => decodeClientFrame(frame(3), limits)).to.throw(
        ProtocolError,
        "more requests and operations",
      );
      // A frame with a single transaction is bound only by the limit for transactions.
      const small = { ...limits, frameRequests: 2 };
      expect(decodeClientFrame(frame(1), small).requests.length).to.equal(1);
    });

    it(`nesting beyond ${TXN_DEPTH_MAX} levels is refused, and far deeper nesting throws a ProtocolError`, () => {
      const deepest = txnOf(putAtDepth(TXN_DEPTH_MAX - 1));
      expect(roundTrip(deepest, { nodeLimits: DEFAULT_LIMITS }).requests.length).to.equal(1);
      const [refused] = roundTrip(txnOf(putAtDepth(TXN_DEPTH_MAX)), { nodeLimits: DEFAULT_LIMITS }).refused;
      expect(refused).to.include({ code: "INVALID_ARGUMENT" });
      expect(refused?.message).to.include("levels deep");
      expect(() => roundTrip(txnOf(putAtDepth(20)), { nodeLimits: DEFAULT_LIMITS })).to.throw(ProtocolError);
    });

    it("keys and values in them have the limits of all keys and values", () => {
      expect(roundTrip(txnOf(put(Buffer.alloc(11)))).refused[0]).to.include({ code: "TOO_LARGE", limit: 10 });
      const compare = {
        range: singleKey(a),
        target: "value",
        relation: "=",
        operand: Buffer.alloc(21),
      } as const;
      expect(roundTrip({ compares: [compare], then: [], else: [] }).refused[0]).to.include({ limit: 20 });
    });
  });

  describe("no path through a transaction may put a key that it also writes elsewhere, as in etcd", () => {
    const refusedOnes: Record<string, Txn> = {
      "two puts of a key": txnOf(put(a), put(b), put(a)),
      "a put and a delete of a key": txnOf(put(a), del(a)),
      "a delete and a put of a key": txnOf(del(a), put(a)),
      "a put in a deleted range": txnOf(delRange(a, c), put(b)),
      "a put behind which all is deleted": txnOf(put(b), delRange(a, null)),
      "two puts in else": { compares: [], then: [], else: [put(a), put(a)] },
      "a put and one in a nested branch": txnOf(put(a), nestedTxn([], [put(a)])),
      "a put before which a nested branch deletes": txnOf(nestedTxn([del(a)]), put(a)),
      "puts of two nested ones": txnOf(nestedTxn([put(a)]), nestedTxn([], [put(a)])),
      "two puts in a nested one that stands alone": txnOf(nestedTxn([put(a), put(a)])),
      "a put and a delete two levels down": txnOf(put(b), nestedTxn([nestedTxn([], [delRange(a, c)])])),
    };
    for (const [what, sent] of Object.entries(refusedOnes)) {
      it(`${what}: refused`, () => {
        const [refused] = roundTrip(sent).refused;
        expect(refused).to.include({ requestId: 9, code: "INVALID_ARGUMENT" });
        expect(refused?.message).to.include("puts a key twice");
      });
    }

    it("checking 20,001 writes does not take quadratic time (C5)", () => {
      const keys = Array.from({ length: 10_001 }, (_, at) => Buffer.from(String(at).padStart(8, "0")));
      // Each delete lies between two neighbouring keys, so nothing conflicts.
      const deletes = keys.slice(1).map((end, at) => delRange(Buffer.concat([keys[at] as Buffer, a]), end));
      const nodeLimits = { ...limits, operationsInTxn: 20_001, frameRequests: 20_001 };
      const before = process.cpuUsage();
      expect(roundTrip(txnOf(...keys.map(put), ...deletes), { nodeLimits }).refused).to.deep.equal([]);
      expect(process.cpuUsage(before).user / 1e6, "seconds").to.be.below(4);
    });

    const takenOnes: Record<string, Txn> = {
      "puts of two keys": txnOf(put(a), put(b)),
      "one key in then and in else": { compares: [], then: [put(a)], else: [put(a)] },
      "one key in the two branches of a nested one": txnOf(get, nestedTxn([put(a)], [del(a)])),
      "deletes that overlap": txnOf(delRange(a, c), del(b)),
      "a put at the end of a deleted range": txnOf(delRange(a, c), put(c)),
      "a put of a key and a get of it": txnOf(put(a), get),
      "keys that share their beginning": txnOf(
        del(a),
        put(Buffer.from("a\0")),
        put(Buffer.from("a\xff", "latin1")),
      ),
    };
    for (const [what, sent] of Object.entries(takenOnes)) {
      it(`${what}: accepted`, () => {
        expect(roundTrip(sent).refused).to.deep.equal([]);
      });
    }
  });

  describe("a malformed transaction gets INVALID_ARGUMENT without failing its frame (C6)", () => {
    // On the wire, a compare is [target, relation, key, end, operand]. Target 1 is the value, and 2 the version.
    const compare: unknown[] = [2, 1, a, null, 0];
    const [TARGET, RELATION, OPERAND] = [0, 1, 4];
    const valid = { predecessor: 0, compares: [], then: [], otherwise: [] };
    const cases: Record<string, Partial<Record<keyof typeof valid, unknown>>> = {
      "a predecessor that is not before it": { predecessor: 9 },
      "compares that are no array": { compares: 5 },
      "a compare that is no array": { compares: [5] },
      "a compare of four fields": { compares: [compare.slice(0, 4)] },
      "a target of 0": { compares: [compare.with(TARGET, 0)] },
      "a target of 6": { compares: [compare.with(TARGET, 6)] },
      "a target as text": { compares: [compare.with(TARGET, "version")] },
      "a relation of 5": { compares: [compare.with(RELATION, 5)] },
      "a value compared with a number": { compares: [compare.with(TARGET, 1)] },
      "a version compared with bytes": { compares: [compare.with(OPERAND, a)] },
      "an operation that is no array": { then: [5] },
      "an operation of nothing": { then: [[]] },
      "a get by its number outside": { then: [[Op.get, a]] },
      "a put without its lease": { then: [[Op.put, a, b, 0]] },
      "a delete with flags 2": { otherwise: [[Op.delete, a, null, 2]] },
      "a range cut short": { then: [[Op.range, a, null, 0, 0, 0, 0, 0, 0]] },
      "a nested one of two fields": { then: [[Op.txn, [], []]] },
    };
    for (const [what, fields] of Object.entries(cases)) {
      it(what, () => {
        const { predecessor, compares, then, otherwise } = { ...valid, ...fields };
        const request = [9, Op.txn, 0, predecessor, compares, then, otherwise];
        const { requests, refused } = decodeClientFrame(packr.pack([1, null, [request]]), limits);
        expect(requests).to.deep.equal([]);
        expect(refused[0]).to.include({ requestId: 9, code: "INVALID_ARGUMENT", limit: null });
      });
    }
  });
});

const KEYS = [a, b, c, Buffer.from("d")];

/** Returns the members of KEYS that an operation may put or delete, depending on `kind`. */
function keysOf(op: TxnOp, kind: "put" | "delete"): readonly Buffer[] {
  if (op.kind === "txn") return [...op.then, ...op.else].flatMap((one) => keysOf(one, kind));
  if (op.kind !== kind) return [];
  if (op.kind === "put") return KEYS.filter((key) => key.equals(op.key));
  const { start, end } = op.range;
  return KEYS.filter(
    (key) => Buffer.compare(key, start) >= 0 && (end === null || Buffer.compare(key, end) < 0),
  );
}

/** The reference model: checks pairwise whether one path puts a key that it also puts or deletes elsewhere. */
function hasConflict(ops: readonly TxnOp[]): boolean {
  if (ops.some((op) => op.kind === "txn" && (hasConflict(op.then) || hasConflict(op.else)))) return true;
  return ops.some((one, at) => {
    const others = ops.filter((_, other) => other !== at);
    const written = others.flatMap((op) => [...keysOf(op, "put"), ...keysOf(op, "delete")]);
    return keysOf(one, "put").some((key) => written.includes(key));
  });
}

/** Draws up to three writes of KEYS. While `depth` is above 1, a third of them are nested transactions. */
function drawOps(random: Random, depth: number): TxnOp[] {
  const drawKey = (): Buffer => KEYS[random.below(KEYS.length)] as Buffer;
  return Array.from({ length: random.below(4) }, () => {
    if (depth > 1 && random.below(3) === 0)
      return nestedTxn(drawOps(random, depth - 1), drawOps(random, depth - 1));
    if (random.below(2) === 0) return put(drawKey());
    const [start, end] = [drawKey(), drawKey()];
    if (Buffer.compare(start, end) < 0) return delRange(start, end);
    return random.below(4) === 0 ? delRange(start, null) : del(start);
  });
}

describe("the check for conflicting writes, compared with a model", () => {
  it("random transactions are refused exactly when the reference model finds a conflict", () => {
    withSeed((random) => {
      let refusals = 0;
      for (let round = 0; round < 2_000; round += 1) {
        const sent = txnOf(...drawOps(random, 3));
        const isRefused = roundTrip(sent, { nodeLimits: DEFAULT_LIMITS }).refused.length === 1;
        expect(isRefused, JSON.stringify(sent)).to.equal(hasConflict(sent.then));
        if (isRefused) refusals += 1;
      }
      expect(refusals).to.be.within(200, 1_800);
    });
  });
});
