// Builds a real `Group` whose Raft core, log, store and node are fakes that a test controls.
import { rmSync } from "node:fs";
import { LOG_FORMAT, NO_SESSION, STREAMS_FORMAT, encodedSize } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { parseNodeOptions } from "@raftkv/node";
import { decodeDataMessage } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/protocol/timers";
import { groupId, logIndex, serverId } from "raft-ts";
import { ROOM } from "../../dist/base/room.js";
import { Timings } from "../../dist/base/timings.js";
import { Group } from "../../dist/group/group.js";
import { entryBytes } from "../../dist/group/writes/entry-bodies.js";
import { replicatedSettings } from "../../dist/settings/limits.js";
import { SILENT } from "../support/silent-logger.js";
import { standIn } from "../support/stand-in.js";

export const GROUP = groupId(1);
export const SELF = serverId("1".repeat(16));
export const PEER = serverId("2".repeat(16));
export const PACE = { tickMs: 10, napTicks: 5, heartbeatMs: 100, electionTimeoutMs: 1_000 };
/** The pause between an idle leader's heartbeats that every member accepts. */
export const QUIET_MS = 300;

const ADDRESSES = { listenClient: "127.0.0.1:7401", listenPeer: "127.0.0.1:7501" };
const OPTIONS = parseNodeOptions({ name: "n1", dataDir: "unused", ...ADDRESSES }, {});
const EMPTY_READY = {
  softState: null,
  write: null,
  apply: null,
  appended: [],
  snapshots: [],
  sendNow: [],
  reads: [],
  rejected: [],
  refused: [],
};

/** The core of an idle follower of `PEER`. It only records its steps, and it serves as its own status. */
class FakeCore {
  readonly id = SELF;
  readonly configuration = { voters: [SELF, PEER], outgoing: [], learners: [], witnesses: [] };
  readonly base = { index: 0 };
  readonly electionElapsedTicks = 0;
  readonly electionTimeoutTicks = 100;
  readonly currentTerm = 1;
  readonly configurationIndex = 0;
  readonly appliedIndex = 0;
  readonly durableIndex = 0;
  readonly dataDurableIndex = 0;
  readonly unappliedBytes = 100;
  readonly leader = PEER;
  role = "follower";
  isIdle = true;
  commitIndex = 0;
  progress: object[] = [];
  transfer: object | null = null;
  /** The kinds of the events that the group has passed to the core. */
  readonly steps: string[] = [];
  /** The group asks for a Ready once in each of its turns. */
  turns = 0;
  readonly readies: object[] = [];

  get isLeader(): boolean {
    return this.role === "leader";
  }

  status(): this {
    return this;
  }

  step({ kind }: { kind: string }): void {
    this.steps.push(kind);
  }

  ready(): object | null {
    this.turns += 1;
    return this.readies.shift() ?? null;
  }
}

/** Returns a log that has every entry. Its writes end when the test calls the functions in `syncs`. */
function fakeLog() {
  const syncs: ((error: Error | null) => void)[] = [];
  return {
    syncs,
    durability: { wait: (_seq: number, done: (error: Error | null) => void) => syncs.push(done) },
    cached: (_group: number, from: number, to: number) =>
      Array.from({ length: to - from }, (_, at) => ({ index: from + at, term: 1, size: 1 })),
    tailStart: () => 1,
  };
}

/** Returns a replica whose state machine has the node's settings, and treats every entry as a no-op. */
function fakeReplica(directory: string) {
  const replica = {
    directory,
    generation: 1,
    appliedIndex: 0,
    damage: null as Error | null,
    damaged: (damage: Error): void => void (replica.damage = damage),
    store: { onChanges: null, applied: { index: 0, term: 1 } },
    machine: {
      apply: async (entries: readonly object[]): Promise<(object | null)[]> => entries.map(() => null),
      settings: { ...replicatedSettings(OPTIONS), logFormat: LOG_FORMAT },
      calendar: { isHeld: false, skippedMs: 0 },
      logTimeMs: 0,
      nextDueMs: null as number | null,
      revisionAt: () => 0,
      // A scan for expired keys never ends.
      expiring: { takeEarliestMs: () => 0, between: () => new Promise(() => {}) },
      streams: { needingUpkeep: () => [] },
    },
  };
  return replica;
}

/** Returns a client's write. `answers` receives "applied", or the code of its refusal. */
export function clientWrite(answers: string[] = []) {
  const command: Command = { kind: "leaseRevoke", lease: 1 };
  return {
    command,
    envelope: NO_SESSION,
    bytes: entryBytes(encodedSize(command, NO_SESSION)),
    expiresAtMs: Infinity,
    applied: () => answers.push("applied"),
    refused: ({ code }: { code: string }) => answers.push(code),
  };
}

/** The group is stopped when the test ends. */
export function scriptedGroup({ isWitness = false, auto = false } = {}) {
  const directory = temporaryDirectory();
  closeWithTest({ close: () => rmSync(directory, { recursive: true, force: true }) });
  const core = new FakeCore();
  const log = fakeLog();
  const replica = fakeReplica(directory);
  const space = { admits: true, entryBytesMax: Infinity, hasSpare: true, spend() {} };
  const places = {
    entries: () => [SELF, PEER].map((id) => ({ id, name: id, witness: false, willVote: false })),
    member: () => null,
    logFormatOf: () => STREAMS_FORMAT,
    successorOf: (): string | null => null,
  };
  /** The kind of each message outside Raft that the group has sent, and "raft" for each frame of Raft messages. */
  const sent: string[] = [];
  const failures: unknown[] = [];
  const host = {
    id: GROUP,
    options: { ...OPTIONS, auto },
    record: { serverId: SELF },
    logger: SILENT,
    timings: new Timings(),
    log,
    space,
    places,
    room: () => ROOM.writes,
    isStranded: () => false,
    logFormatOf: places.logFormatOf,
    quietMsOf: () => QUIET_MS,
    hintOf: () => null,
    send: (_peer: string, lane: string, frame: Buffer) =>
      sent.push(lane === "snapshot" ? decodeDataMessage(Buffer.from(frame)).kind : "raft"),
    onConfiguration() {},
    onRequest() {},
    onApplied() {},
    onHealing() {},
    onFailed: (error: unknown) => failures.push(error),
  };
  const group = new Group(standIn(host), {
    raft: standIn(core),
    pace: PACE,
    replica: isWitness ? null : standIn(replica),
    appliedIndex: logIndex(0),
  });
  closeWithTest({ close: () => group.stop() });
  /** Runs a turn in which the core hands out a Ready with these fields. */
  const handOut = async (ready: object): Promise<void> => {
    core.readies.push({ ...EMPTY_READY, ...ready });
    group.happened({ kind: "unreachable", peer: PEER });
    await nextTurn();
  };
  /** Delivers a Raft message from `PEER`. */
  const receive = (message: object): void =>
    group.receive(standIn({ group: GROUP, messages: [{ from: PEER, to: SELF, term: 1, ...message }] }));
  return { core, failures, group, handOut, log, places, receive, replica, sent, space };
}
