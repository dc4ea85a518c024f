// `Reads` computes the replies to the native protocol's reads. ../operations.nodes.test.ts covers the ordinary ones.
import { mock } from "node:test";
import { dueTimeOf } from "@raftkv/fsm";
import { stopClock, until } from "@raftkv/kit";
import { DEFAULT_LIMITS, Op, expiryListReply, keyTimeToLiveReply, replyBytes } from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import type { Limits, Reply } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { Scheduler } from "../../../dist/scheduling/scheduler.js";
import { ClientAdmission } from "../../../dist/service/scheduling/client-admission.js";
import { TIMELESS_PERMIT } from "../../../dist/group/reads/pending-reads.js";
import type { ReadOperation, ReadsOptions } from "../../../dist/native/reads/reads.js";
import { Reads } from "../../../dist/native/reads/reads.js";
import { decodedReply } from "../../../dist/service/forward/call.js";
import { TOO_LATE } from "../../../dist/service/reads/read-path.js";
import { answerOf, readsOptions } from "../../support/reads-over.js";
import { ALL_KEYS, HEAD, RecordingClient, getOf, putOf, rangeOf } from "../../support/request-values.js";
import { addUsers, openSoleLeader, soleLeader } from "../../support/sole-leader.js";
import type { SoleLeader } from "../../support/sole-leader.js";

const LEASE = 7;
const keyTtl = (key: string) => ({ ...HEAD, op: Op.keyTimeToLive, key: Buffer.from(key) });
const LEASE_TTL = { ...HEAD, op: Op.leaseTimeToLive, lease: LEASE, withKeys: false };
const LEASE_KEYS = { ...LEASE_TTL, withKeys: true };
const FOLDER_USAGE = { ...HEAD, op: Op.usage, prefix: Buffer.alloc(0), exact: false };

describe("Reads", () => {
  const fill = ({ write }: SoleLeader) =>
    write(
      { kind: "leaseGrant", ttlMs: 600_000, chosen: { lease: LEASE, id: BigInt(LEASE) } },
      putOf("a/expiring", { ttlMs: 60_000 }),
      putOf("b/leased", { lease: LEASE }),
      putOf("c/leased", { lease: LEASE }),
      putOf("d/large", { value: Buffer.alloc(512 * 1024) }),
    );
  const leader = soleLeader(fill);
  const pastExpiry = () => ({
    ...HEAD,
    op: Op.expiryList,
    after: null,
    past: { range: ALL_KEYS, revision: leader().store.revision },
  });

  function readsWith(limits: Partial<Limits> = {}, more: Partial<ReadsOptions> = {}): Reads {
    return new Reads(
      readsOptions(() => leader().serving, { limits: { ...DEFAULT_LIMITS, ...limits }, ...more }),
    );
  }

  async function replyTo(
    request: ReadOperation,
    reads = readsWith(),
    client?: RecordingClient,
  ): Promise<Reply> {
    const answer = await answerOf(reads, request, client);
    return typeof answer === "string" ? expect.fail(answer) : decodedReply(answer);
  }

  it("names the keys of a get or a range, so that it need not wait for writes to other keys (R28)", async () => {
    const read = mock.method(leader().group, "read");
    const [get, range] = [getOf("k"), rangeOf()];
    for (const request of [get, range, LEASE_TTL]) await replyTo(request);
    expect(read.mock.calls.map((call) => call.arguments[0].subject)).to.deep.equal([get, range, null]);
  });

  it("leaves every question about time left to the leader (F5)", async () => {
    mock.getter(leader().group, "leads", () => false);
    for (const request of [{ ...HEAD, op: Op.leaseList }, LEASE_TTL, pastExpiry(), keyTtl("k")])
      expect(await answerOf(readsWith(), request)).to.equal("NOT_LEADER");
  });

  it("sends a scan's result only if it is still wanted, since it may otherwise be incomplete", async () => {
    const context = { permit: TIMELESS_PERMIT, countScanStep() {}, isWanted: () => false };
    for (const request of [
      rangeOf(),
      pastExpiry(),
      FOLDER_USAGE,
      { ...HEAD, op: Op.revisionAt, timeMs: 0 },
    ]) {
      expect(await readsWith().answerTo(request, new RecordingClient(), leader(), context)).to.equal(
        TOO_LATE,
      );
      await replyTo(request);
    }
  });

  it("lets a scan go on only until its deadline, or until its client disconnects (C5)", async () => {
    const scans = mock.method(leader().store, "rangeList");
    const client = new RecordingClient();
    await replyTo(rangeOf({ deadlineMs: 60_000 }), readsWith(), client);
    const isWanted = () => scans.mock.calls[0]?.arguments[0].isWanted?.();
    expect(isWanted()).to.equal(true);
    client.closed = true;
    expect(isWanted()).to.equal(false);
    client.closed = false;
    stopClock().nowMs = Infinity;
    expect(isWanted()).to.equal(false);
  });

  it("stops the check of an undo once its client has disconnected (C5)", async () => {
    const checks = mock.method(leader().machine.past, "checkUndo");
    const client = new RecordingClient();
    const query = {
      range: ALL_KEYS,
      fromRevision: 0,
      toRevision: 0,
      revision: leader().store.revision,
      by: null,
    };
    await replyTo({ ...HEAD, op: Op.undoCheck, query }, readsWith(), client);
    const isWanted = () => checks.mock.calls[0]?.arguments[2]?.();
    expect(isWanted()).to.equal(true);
    client.closed = true;
    expect(isWanted()).to.equal(false);
  });

  it("defers the gets of heavy and new clients, but answers a light client at once (C5)", async () => {
    const reads = readsWith();
    const scheduler = new Scheduler({ requests: 1, bytes: 1 });
    const [heavy, light] = [new RecordingClient(scheduler), new RecordingClient(scheduler)];
    const newcomer = new RecordingClient();
    newcomer.admission = new ClientAdmission(scheduler, () => undefined);
    const large = getOf("d/large", { linearizable: false });
    for (let count = 0; count < 10; count += 1) reads.serve(large, heavy);
    reads.serve(getOf("k", { linearizable: false }), light);
    reads.serve(large, newcomer);
    expect([heavy, light, newcomer].map(({ told }) => told.length)).to.deep.equal([1, 1, 0]);
    while (newcomer.told.length === 0) await nextTurn();
    expect(heavy.told.length, "the waiting clients take turns").to.be.below(4);
    await until("all are answered", () => heavy.told.length === 10);
  });

  it("limits every page of a range, and applies its upper bounds (C7)", async () => {
    const first = leader().store.get(Buffer.from("a/expiring"))?.modRevision ?? 0;
    for (const bound of [{ maxModRevision: first }, { maxCreateRevision: first }])
      expect(await replyTo(rangeOf(bound)))
        .to.have.property("entries")
        .with.length(1);
    for (const [limit, length] of [
      [0, 2],
      [1, 1],
      [3, 2],
    ] as const)
      expect(await replyTo(rangeOf({ limit }), readsWith({ rangeEntries: 2 })))
        .to.have.property("entries")
        .with.length(length);
  });

  it("reports a key's time to live from its own expiry or its lease, now and at a past revision", async () => {
    const { group, machine, store } = leader();
    const { logTimeMs } = group;
    mock.getter(group, "logTimeMs", () => logTimeMs);
    const ownMs = (dueTimeOf(store.get(Buffer.from("a/expiring"))?.lease ?? 0) ?? 0) - logTimeMs;
    expect(ownMs).to.be.within(1, 60_000);
    for (const [key, exists, ms] of [
      ["none", false, null],
      ["d/large", true, null],
      ["a/expiring", true, ownMs],
      ["b/leased", true, machine.lease(LEASE, logTimeMs)?.remainingMs ?? 0],
    ] as const)
      expect(await answerOf(readsWith(), keyTtl(key))).to.deep.equal(keyTimeToLiveReply(1, exists, ms));

    const keys = [{ key: Buffer.from("a/expiring"), remainingMs: ownMs }];
    expect(await replyTo(pastExpiry())).to.deep.equal(decodedReply(expiryListReply(1, keys, null)));
    const cursor = singleKey(Buffer.from("b/leased")).end;
    expect(await replyTo(pastExpiry(), readsWith({ rangeEntries: 2 }))).to.deep.equal(
      decodedReply(expiryListReply(1, keys, cursor)),
    );
  });

  it("lists a lease's keys only on request, and only if they fit", async () => {
    expect(await replyTo(LEASE_TTL))
      .to.have.property("keys")
      .with.length(0);
    expect(await replyTo(LEASE_KEYS))
      .to.have.property("keys")
      .with.length(2);
    expect(await answerOf(readsWith({ rangeEntries: 1 }), LEASE_KEYS)).to.equal("TOO_LARGE");
  });

  it("hides a lease's keys and the users from ann (A3)", async () => {
    const guarded = await openSoleLeader();
    await fill(guarded);
    const range = prefixRange(Buffer.from("b/"));
    const { ann } = await addUsers(
      guarded,
      { access: "read", range },
      { access: "append", range: singleKey(Buffer.from("s")) },
    );
    const reads = new Reads(readsOptions(() => guarded.serving));
    const client = Object.assign(new RecordingClient(), { login: ann });
    for (const request of [LEASE_KEYS, { ...HEAD, op: Op.authQuery, query: { kind: "users" } } as const])
      expect(await answerOf(reads, request, client)).to.equal("PERMISSION_DENIED");
  });

  it("reads the whole store only for an exact report of usage", async () => {
    const usage = mock.method(leader().store, "usage");
    for (const exact of [true, false]) await replyTo({ ...FOLDER_USAGE, exact });
    expect(usage.mock.calls.map((call) => Number.isFinite(call.arguments[0].sampleBytes))).to.deep.equal([
      false,
      true,
    ]);
  });

  it("halves a report of usage until it fits into a frame, but keeps its first row", async () => {
    const load = {
      member: "n1",
      user: null,
      name: "app",
      address: null,
      reads: 1,
      writes: 1,
      bytesIn: 1,
      bytesOut: 1,
    };
    const clients = async () => ({ clients: [load, load, load, load], missing: [] });
    for (const [prefix, rows] of [
      [Buffer.alloc(0), "folders"],
      [null, "clients"],
    ] as const) {
      const reportWithin = async (frameBytes: number) => {
        const answer = await answerOf(readsWith({ frameBytes }, { clients }), { ...FOLDER_USAGE, prefix });
        return typeof answer === "string" ? expect.fail(answer) : answer;
      };
      const whole = await reportWithin(1e6);
      for (const [frameBytes, length] of [
        [replyBytes(whole), 4],
        [replyBytes(whole) - 1, 2],
        [1, 1],
      ] as const)
        expect(JSON.parse(String((await reportWithin(frameBytes))[2])))
          .to.have.property(rows)
          .with.length(length);
    }
  });
});
