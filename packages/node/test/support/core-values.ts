// Complete values of the Raft core's types, for the parts that only read them.
import { NO_SESSION, encodeInto, encodedSize } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import type { PeerAppendRequest } from "@raftkv/protocol/peer";
import { DEFAULT_RAFT_LIMITS, Raft, encodeFrame, groupId, logIndex, serverId, term } from "raft-ts";
import type {
  Configuration,
  Frame,
  InstallSnapshot,
  LogBase,
  ProgressStatus,
  RaftStatus,
  ServerId,
} from "raft-ts";

/** Each letter of `names` is a server. */
export const idsOf = (names: string): ServerId[] => names.split("").map((name) => serverId(name));

export function configurationWith(
  voters: string,
  { outgoing = "", learners = "", witnesses = "" } = {},
): Configuration {
  return {
    voters: idsOf(voters),
    outgoing: idsOf(outgoing),
    learners: idsOf(learners),
    witnesses: idsOf(witnesses),
    autoLeave: false,
    lease: null,
  };
}

export function baseAt(index: number, configuration = configurationWith("a")): LogBase {
  return { index: logIndex(index), term: term(1), configuration };
}

/** Returns the progress of a follower that replicates, and was just heard. */
export function progressAt(
  id: string,
  matchIndex: number,
  more: Partial<ProgressStatus> = {},
): ProgressStatus {
  return {
    id: serverId(id),
    state: "replicate",
    matchIndex: logIndex(matchIndex),
    nextIndex: logIndex(matchIndex + 1),
    inflightMessages: 0,
    inflightBytes: 0,
    inflightFull: false,
    recentlyActive: true,
    heardTicksAgo: 0,
    snapshotIndex: logIndex(0),
    catchingUp: false,
    ...more,
  };
}

/** Returns the status of a new core with the id "a", changed by `more`. */
export function statusWith(more: Partial<RaftStatus> = {}): RaftStatus {
  const from = logIndex(1);
  const core = new Raft(
    {
      ...DEFAULT_RAFT_LIMITS,
      id: serverId("a"),
      seed: 1,
      bootEpoch: 1,
      heartbeatTicks: 10,
      electionTimeoutTicks: 100,
      uncommittedBytesMax: 2 ** 30,
    },
    {
      hardState: { currentTerm: term(1), votedFor: null },
      base: { ...baseAt(0, configurationWith("abc")), term: term(0) },
      entries: { from, to: from, runs: [], sizes: [], configurations: [] },
      appliedIndex: logIndex(0),
    },
  );
  return { ...core.status(), ...more };
}

/** Returns the head of a message to "b". */
export const headOf = (from = "a", inTerm = 1) => ({
  from: serverId(from),
  to: serverId("b"),
  term: term(inTerm),
});

export function appendAfter(prevLogIndex: number, entries: Buffer, commitIndex = 0): PeerAppendRequest {
  return {
    kind: "appendRequest",
    ...headOf(),
    prevLogIndex: logIndex(prevLogIndex),
    prevLogTerm: term(1),
    commitIndex: logIndex(commitIndex),
    entries,
  };
}

export function announcementOf(index: number, more: Partial<InstallSnapshot> = {}): InstallSnapshot {
  return { kind: "installSnapshot", ...headOf(), base: baseAt(index), withData: true, ...more };
}

/** Encodes a log entry of group 1. Without a command, it is a no-op. */
export function frameOf(index: number, inTerm: number, command: Command | null = null): Frame {
  const body = Buffer.alloc(command === null ? 0 : encodedSize(command, NO_SESSION));
  if (command !== null) encodeInto(command, NO_SESSION, 0, body, 0);
  const kind = command === null ? "noop" : "command";
  return encodeFrame({ group: groupId(1), term: term(inTerm), index: logIndex(index), kind }, body);
}
