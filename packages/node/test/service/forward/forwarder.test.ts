import { expect } from "chai";
import { ByteReader, decode } from "@raftkv/fsm";
import type { Command, CommandResult } from "@raftkv/fsm";
import { Op } from "@raftkv/protocol";
import { decodeForwardCalls } from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import { refusalReply } from "../../../dist/service/refusals.js";
import { RequestCall, WriteCall, decodedReply } from "../../../dist/service/forward/call.js";
import { Forwarder } from "../../../dist/service/forward/forwarder.js";
import type { ForwarderOptions } from "../../../dist/service/forward/forwarder.js";
import type { RequestRefusal } from "../../../dist/base/refusals.js";
import { put } from "../../support/service-calls.js";

const PUT: CommandResult = { kind: "put", revision: 5, previous: null };
const EXPIRED: CommandResult = { kind: "refused", code: "SESSION_EXPIRED", facts: {} };
const FAR_MS = 1e12;
const CALLER = { closed: false, permitted: () => undefined, ended: () => undefined };

/**
 * One transmission of a write to the leader `to`. The leader answers under `id`. A resent write keeps its `session` and
 * `number`, by which the cluster applies it only once.
 *
 * `answeredBelow` tells the leader that all lower numbers are settled. In the tests, `wayLost` reports a dropped
 * connection, and the last argument of `result` is the write's log index.
 */
interface Copy {
  readonly id: number;
  readonly to: string;
  readonly kind: string;
  readonly session: number;
  readonly number: number;
  readonly answeredBelow: number;
}

/** A follower's `Forwarder`. The test plays the leaders, and `outcomes` collects the replies to the clients. */
class Follower {
  readonly outcomes: string[] = [];
  readonly clients: unknown[] = [];
  requestsSent = 0;
  #copies: Copy[] = [];
  readonly forwarder = new Forwarder({
    serving: () => null,
    laneTo: (to) => ({
      open: () => true,
      send: (frame) => this.#take(to, frame),
    }),
  } as Pick<ForwarderOptions, "serving" | "laneTo"> as ForwarderOptions);

  constructor() {
    this.elect("n1", 1);
  }

  elect(name: string, term: number): void {
    this.forwarder.leaderChanged({ name, address: "", term });
  }

  write(command: Command = put("k"), client: number | string = 0): void {
    const answer = {
      done: ({ kind }: CommandResult) => void this.outcomes.push(kind),
      refused: ({ code }: RequestRefusal) => void this.outcomes.push(code),
    };
    const from = { caller: CALLER, client, expiresAtMs: FAR_MS, answer };
    this.forwarder.add(new WriteCall(command, from), true);
  }

  /** Returns the copies sent since the previous call. */
  async sent(): Promise<Copy[]> {
    for (let turns = 0; turns < 3; turns += 1) await new Promise(setImmediate);
    return this.#copies.splice(0);
  }

  async one(): Promise<Copy> {
    const copies = await this.sent();
    expect(copies).to.have.length(1);
    return copies[0] as Copy;
  }

  async grantSession(session: number): Promise<void> {
    const { id, kind } = await this.one();
    expect(kind).to.equal("sessionOpen");
    this.forwarder.result(id, { kind: "sessionOpen", session, ttlMs: 1 }, 1);
  }

  refuse({ id }: Pick<Copy, "id">, code: RequestRefusal["code"]): void {
    this.forwarder.reply(decodedReply(refusalReply(id, { code, message: "" })));
  }

  #take(to: string, frame: PackedFrame): boolean {
    const { answeredBelow, requests, session, writes } = decodeForwardCalls(frame);
    const reader = new ByteReader((message) => new Error(message));
    for (reader.open(writes); reader.at < writes.length;) {
      // The third number is the time that the write has left, which is skipped.
      const [id, number] = [reader.varint(), reader.varint(), reader.varint()];
      const { command, envelope } = decode(reader.blob());
      if (envelope.client !== undefined) this.clients.push(`${envelope.client} to ${to}`);
      this.#copies.push({ id, to, kind: command.kind, session, number, answeredBelow });
    }
    this.requestsSent += requests.length;
    return true;
  }
}

describe("Forwarder (C10)", () => {
  let follower: Follower;
  let forwarder: Forwarder;
  let first: Copy;

  // Each test starts with one unanswered put, `first`, which was sent to n1 as number 1 of session 7.
  beforeEach(async () => {
    follower = new Follower();
    ({ forwarder } = follower);
    follower.write();
    await follower.grantSession(7);
    first = await follower.one();
  });

  it("sends a client's label to the leader", async () => {
    follower.write(put("k"), "10.0.0.1 etcd");
    await follower.one();
    expect(follower.clients).to.deep.equal(["10.0.0.1 etcd to n1"]);
  });

  it("resends a write under the same number after a lost connection or a leader change", async () => {
    forwarder.wayLost("n1");
    expect(await follower.one()).to.include({ to: "n1", session: 7, number: 1 });
    follower.elect("n2", 2);
    const third = await follower.one();
    expect(third).to.include({ to: "n2", session: 7, number: 1 });
    follower.refuse(first, "NO_SPACE");
    forwarder.result(third.id, PUT, 9);
    expect(follower.outcomes).to.deep.equal(["put"]);
  });

  it("advances answeredBelow only up to the oldest unanswered write", async () => {
    follower.write();
    forwarder.result((await follower.one()).id, PUT, 9);
    follower.write();
    expect(await follower.one()).to.include({ number: 3, answeredBelow: 1 });
    follower.refuse(first, "NO_SPACE");
    follower.write();
    expect(await follower.one()).to.include({ number: 4, answeredBelow: 3 });
    expect(follower.outcomes).to.deep.equal(["put", "NO_SPACE"]);
  });

  it("resends a write in a new session if its only copy got SESSION_EXPIRED", async () => {
    forwarder.result(first.id, EXPIRED, 9);
    await follower.grantSession(8);
    expect(await follower.one()).to.include({ session: 8, number: 1 });
  });

  it("reports OUTCOME_UNKNOWN on SESSION_EXPIRED if an earlier copy may have been applied", async () => {
    forwarder.wayLost("n1");
    forwarder.result((await follower.one()).id, EXPIRED, 9);
    expect(await follower.sent()).to.deep.equal([]);
    expect(follower.outcomes).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });

  it("does not pass on the refusal of a later copy if an earlier copy may have been applied (C1)", async () => {
    follower.refuse(first, "OUTCOME_UNKNOWN");
    forwarder.tick(0);
    forwarder.result((await follower.one()).id, { kind: "refused", code: "OVERLOADED", facts: {} }, 9);
    forwarder.tick(0);
    follower.refuse(await follower.one(), "NO_SPACE");
    expect(follower.outcomes).to.deep.equal([]);
    forwarder.tick(FAR_MS);
    expect(follower.outcomes).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });

  for (const [when, end] of [
    ["at the deadline", () => forwarder.tick(FAR_MS)],
    ["when the node stops", () => forwarder.stop()],
  ] as const) {
    it(`reports UNAVAILABLE ${when} only for writes that were certainly not applied`, async () => {
      follower.write();
      follower.refuse(await follower.one(), "NOT_LEADER");
      end();
      expect(follower.outcomes).to.deep.equal(["UNAVAILABLE", "OUTCOME_UNKNOWN"]);
    });
  }

  it("refuses writes if no session can be opened, but still forwards lease renewals", async () => {
    forwarder.result(first.id, EXPIRED, 9);
    forwarder.result((await follower.one()).id, { kind: "refused", code: "OVERLOADED", facts: {} }, 10);
    follower.write({ kind: "leaseKeepAlive", leases: [3] });
    expect(await follower.one()).to.include({ kind: "leaseKeepAlive", number: 0 });
    expect(follower.outcomes).to.deep.equal(["OVERLOADED"]);
  });

  it("resends a write that was refused because its session held too many results", async () => {
    forwarder.result(first.id, { kind: "refused", code: "OVERLOADED", facts: { sessionResultsMax: 1 } }, 9);
    forwarder.tick(0);
    expect(await follower.one()).to.include({ session: 7, number: 1 });
  });

  it("never sends a leadership transfer twice", async () => {
    const replies: unknown[] = [];
    const from = {
      caller: CALLER,
      expiresAtMs: FAR_MS,
      onReply: (reply: unknown) => void replies.push(reply),
    };
    forwarder.add(new RequestCall([1, Op.leaderTransfer, 0, "n2"], from), true);
    await follower.sent();
    follower.elect("n2", 2);
    await follower.sent();
    expect(replies).to.deep.equal([]);
    forwarder.wayLost("n1");
    await follower.sent();
    expect(replies[0]).to.include({ code: "OUTCOME_UNKNOWN" });
    expect(follower.requestsSent).to.equal(1);
  });
});
