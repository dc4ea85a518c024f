// The Raft core processes a message at once, but the group writes the result to the log only in the next turn of the
// event loop. These tests run timed work in that gap, while the core and the log disagree.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { pino } from "pino";
import { LOG_FORMAT, NO_SESSION, encodeInto, encodedSize } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { temporaryDirectory, until } from "@raftkv/kit";
import { parseNodeOptions } from "@raftkv/node";
import { decodePeerFrame, prefixRange } from "@raftkv/protocol";
import type { PeerMessage } from "@raftkv/protocol";
import { LogWriter, encodeFrame, logIndex, serverId, term } from "raft-ts";
import type { LogBase } from "raft-ts";
import { ROOM } from "../../dist/base/room.js";
import type { GroupHost } from "../../dist/group/group-host.js";
import { FIRST_GROUP, openGroup } from "../../dist/group/open-group.js";
import type { OpenedGroup } from "../../dist/group/open-group.js";
import { Timings } from "../../dist/base/timings.js";

// The member under test, and its two peers. Where the peers lead, OLD does so in term 1 and NEW in term 2.
const [SELF, OLD, NEW] = [serverId("1".repeat(16)), serverId("2".repeat(16)), serverId("3".repeat(16))];
const KEY = Buffer.from("key");
const PUT_DEFAULTS = { lease: 0, wantPrevious: false } as const;
const put = (key: string, value = ""): Command => ({
  kind: "put",
  key: Buffer.from(key),
  value: Buffer.from(value),
  ...PUT_DEFAULTS,
});
const DELETION: Command = { kind: "delete", range: prefixRange(Buffer.from("k")), wantPrevious: false };

/** A real member with its log and store. The test plays its peers and drives its ticks. */
class Member {
  readonly sent: PeerMessage[] = [];
  readonly #directory = temporaryDirectory();
  #log!: LogWriter;
  #opened!: OpenedGroup;

  get group(): OpenedGroup["group"] {
    return this.#opened.group;
  }

  async open(): Promise<void> {
    const dataDir = this.#directory;
    const members = [SELF, OLD, NEW].map((id, at) => ({
      name: `n${at + 1}`,
      id,
      serverId: id,
      peer: `127.0.0.1:${at + 1}`,
      client: `127.0.0.1:${at + 4}`,
      witness: false,
      willVote: false,
    }));
    const addresses = { listenClient: "127.0.0.1:4", listenPeer: "127.0.0.1:1" };
    const ignore = (): null => null;
    this.#log = await LogWriter.open({
      dir: join(dataDir, "wal"),
      enableMemtable: true,
      segmentBytes: 64 * 1024,
    });
    this.#opened = await openGroup({
      id: FIRST_GROUP,
      options: parseNodeOptions({ name: "n1", dataDir, ...addresses }, {}),
      record: { name: "n1", serverId: SELF, start: "init", members, restored: null },
      log: this.#log,
      logger: pino({ level: "silent" }),
      timings: new Timings(),
      room: () => ROOM.writes,
      isStranded: () => false,
      space: { admits: true, entryBytesMax: Infinity, takesSnapshot: true, hasSpare: true, spend: ignore },
      logFormat: LOG_FORMAT,
      logFormatOf: ignore,
      hintOf: ignore,
      onRequest: ignore,
      places: {
        entries: () => members,
        member: ignore,
        answered: ignore,
        runsAt: ignore,
        logFormatOf: ignore,
      },
      send: (to: typeof SELF, _lane: string, bytes: Buffer) =>
        this.sent.push(...decodePeerFrame(bytes, { from: SELF, to }).messages),
      onConfiguration: ignore,
      onLeaderChanged: ignore,
      onApplied: ignore,
      onFailed: (error: unknown) => {
        throw error;
      },
    } as unknown as GroupHost);
  }

  async close(): Promise<void> {
    await this.group.stop();
    await this.#opened.closeStore({ isClean: false });
    await this.#log.close();
    rmSync(this.#directory, { recursive: true });
  }

  /** Delivers a peer's message. The core processes it at once, and the log follows in the next turn. */
  hears(from: typeof SELF, inTerm: number, body: object): void {
    const messages = [{ from, to: SELF, term: term(inTerm), ...body } as PeerMessage];
    this.group.receive({ group: FIRST_GROUP, messages });
  }

  /** Delivers an append that carries these commands. */
  gets(from: typeof SELF, inTerm: number, place: Place, commands: readonly Command[]): void {
    const frames = commands.map((command, at) => {
      const body = Buffer.alloc(encodedSize(command, NO_SESSION));
      encodeInto(command, NO_SESSION, 0, body, 0);
      const index = logIndex(place.prevLogIndex + 1 + at);
      return encodeFrame({ group: FIRST_GROUP, term: term(inTerm), index, kind: "command" }, body).bytes;
    });
    this.hears(from, inTerm, { kind: "appendRequest", ...place, entries: Buffer.concat(frames) });
  }

  /** The core installs a snapshot of the new leader. It has no data, so the group must be halted before its next turn. */
  takesSnapshot(base: LogBase): void {
    this.hears(NEW, base.term, { kind: "installSnapshot", base, withData: true });
    this.group.happened({ kind: "snapshotReceived", from: NEW, term: base.term, base });
  }

  /** Runs the timed work of the group's parts, without ticking the Raft core. */
  look(nowMs = 0): void {
    this.group.tick(nowMs, 0);
  }

  /** Returns the latest message of a kind, once there is one. */
  async sends<Kind extends PeerMessage["kind"]>(kind: Kind): Promise<Extract<PeerMessage, { kind: Kind }>> {
    await until(`a ${kind} is sent`, () => this.sent.some((message) => message.kind === kind));
    return this.sent.findLast((message) => message.kind === kind) as Extract<PeerMessage, { kind: Kind }>;
  }

  /** Wins the election of term 1, and waits until the first append is sent. */
  async leads(): Promise<void> {
    while (this.group.status.role === "follower") this.group.tick(0, 1);
    this.hears(OLD, 1, { kind: "preVoteResponse", granted: true });
    await this.sends("voteRequest");
    this.hears(OLD, 1, { kind: "voteResponse", granted: true });
    await this.sends("appendRequest");
  }
}

interface Place {
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly commitIndex: number;
}

describe("Group, between a step of the Raft core and the next turn", () => {
  let member: Member;
  beforeEach(() => {
    member = new Member();
  });
  afterEach(() => member.close());

  /**
   * Commits "old" at index 1, and leaves the old leader's entries 2 and 3 uncommitted. Then starts a get, to which the
   * new leader gives read index 3. Returns the array that will receive the get's answer.
   */
  async function waitingGet(): Promise<string[]> {
    await member.open();
    const { group } = member;
    member.gets(OLD, 1, { prevLogIndex: 0, prevLogTerm: 0, commitIndex: 1 }, [
      put("key", "old"),
      put("never/1"),
      put("never/2"),
    ]);
    await until("the first entry is applied", () => group.appliedIndex === 1);
    member.gets(NEW, 2, { prevLogIndex: 1, prevLogTerm: 1, commitIndex: 1 }, []);
    const answers: string[] = [];
    group.read({
      subject: { key: KEY, revision: 0 },
      granted: () => answers.push(String(Buffer.from(group.data?.replica.store?.get(KEY)?.value ?? []))),
      refused: () => answers.push("refused"),
    });
    const { bootEpoch, readRound } = await member.sends("readIndexRequest");
    member.hears(NEW, 2, { kind: "readIndexResponse", bootEpoch, readRound, readIndex: 3 });
    await nextTurn();
    // The second call finds that the store has made no progress, so reads may now bypass unapplied entries.
    member.look();
    member.look();
    expect(answers).to.deep.equal([]);
    return answers;
  }

  for (const [what, commands, value] of [
    ["puts its key", [put("other"), put("key", "new")], "new"],
    ["deletes a range with its key", [DELETION, put("other")], ""],
  ] as const) {
    it(`makes a get wait if an entry that overwrites the log ${what} (R28)`, async () => {
      const answers = await waitingGet();
      member.gets(NEW, 2, { prevLogIndex: 1, prevLogTerm: 1, commitIndex: 3 }, commands);
      member.look();
      await until("the get is answered", () => answers.length > 0);
      expect(answers).to.deep.equal([value]);
    });
  }

  it("does not let a get bypass entries that a snapshot replaces (R28, R23)", async () => {
    const answers = await waitingGet();
    member.takesSnapshot({
      index: logIndex(3),
      term: term(2),
      configuration: member.group.status.configuration,
    });
    member.look();
    member.group.halt();
    expect(answers).to.deep.equal(["refused"]);
  });

  /** Makes the member the leader and starts adding n4. Returns the array that will receive the outcome. */
  async function startMemberChange(expiresAtMs: number): Promise<string[]> {
    await member.leads();
    const { group } = member;
    const ack = { kind: "appendResponse", success: true, prevLogIndex: 0, hintIndex: 0, hintTerm: 0 };
    member.hears(OLD, 1, { ...ack, matchIndex: 1 });
    await until("its first entry is committed", () => group.status.commitIndex === 1);
    const outcomes: string[] = [];
    const { lastIndex } = group.status;
    group.members.change(
      { kind: "add", name: "n4", peer: "127.0.0.1:9", witness: false, learnerOnly: true },
      { expiresAtMs, done: () => outcomes.push("done"), refused: ({ code }) => outcomes.push(code) },
    );
    expect(group.status.configurationIndex, `the change, told ${outcomes.join()}`).to.be.above(lastIndex);
    return outcomes;
  }

  it("reports OUTCOME_UNKNOWN if a membership change times out just after its append (C1)", async () => {
    await member.open();
    const outcomes = await startMemberChange(100);
    member.look(100);
    expect(outcomes).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });

  it("reports OUTCOME_UNKNOWN if a snapshot replaces a membership change (C1, R23)", async () => {
    await member.open();
    const { configuration } = member.group.status;
    const outcomes = await startMemberChange(Infinity);
    await nextTurn();
    member.takesSnapshot({ index: logIndex(9), term: term(2), configuration });
    member.group.members.observe();
    member.group.halt();
    expect(outcomes).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });
});
