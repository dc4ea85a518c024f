// Bugs that the simulator of the Raft core must catch.
import type { Control } from "./control.js";
import { seeds } from "./trials.js";

export const IN_THE_CORE: readonly Control[] = [
  {
    name: "vote before its sync",
    about: "a granted vote leaves before it is on disk (R1)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/election.ts",
        original: "state.outbox.sendAfterSync(response);",
        replacement: "state.outbox.send(response);",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "entries before their sync",
    about: "entries are acknowledged before they are on disk (R1)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/append-request.ts",
        original: "state.outbox.sendAfterSync({",
        replacement: "state.outbox.send({",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "leader counts itself early",
    about: "a leader counts its own copy before its fsync (R1)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/election.ts",
        original: "acknowledged(state.outbox.durableIndex)",
        replacement: "acknowledged(state.log.lastIndex)",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "two votes",
    about: "a vote is given to whoever asks (R5)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/election.ts",
        original:
          "const isVoteFree = state.votedFor === message.from || (state.votedFor === null && state.leader === null);",
        replacement: "const isVoteFree = state.leader === null;",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "figure 8",
    about: "entries of earlier terms are committed by counting (R9)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/commit.ts",
        original: "if (log.termAt(index) !== state.currentTerm) return false;",
        replacement: "",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "half is a majority",
    about: "half of the voters are enough (R9)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/quorum.ts",
        original: "return Math.floor(voters / 2) + 1;",
        replacement: "return Math.ceil(voters / 2);",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "old append truncates",
    about: "an old append cuts off what came after it (R10)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/append-request.ts",
        original: "if (log.termAt(logIndex(index)) !== run.term) return logIndex(index);",
        replacement: "if (log.termAt(logIndex(index)) !== null) return logIndex(index);",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "lost probe",
    about: "a probe that was lost is never sent again (R12)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/replication.ts",
        original: "if (progress.probeSent && mayRetransmit(state, progress)) progress.probeSent = false;",
        replacement: "",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "read before the first commit",
    about: "a new leader reads before an entry of its term is committed (R18)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/read-index.ts",
        original: "if (!hasCommittedInTerm(state)) return;",
        replacement: "",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "read without a majority",
    about: "a follower's request confirms the leader without a majority (R18)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/read-index.ts",
        original: "if (!isQuorum(state, [read.from]))",
        replacement: "if (!log.configuration.voters.includes(read.from))",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "expired lease",
    about: "a lease that has ended is used (R19)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/lease.ts",
        original: "state.nowMicros < end ? end : null",
        replacement: "state.nowMicros < Infinity ? end : null",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "half of a joint majority",
    about: "while joint, a majority of one half is enough to commit (R21)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/quorum.ts",
        original: "return Math.min(incoming, halfReached(configuration.outgoing, reachedBy));",
        replacement: "return Math.max(incoming, halfReached(configuration.outgoing, reachedBy));",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "snapshot drops entries",
    about: "a snapshot that the log agrees with drops the entries behind it (R23)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/core/snapshot.ts",
        original: "return base.index <= state.commitIndex || state.log.termAt(base.index) === base.term;",
        replacement: "return base.index <= state.commitIndex;",
      },
    ],
    trial: seeds("core"),
  },
  {
    name: "failed write acknowledged",
    about: "a write that failed is synced as if it had not, and acknowledged (W1)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/wal/file-system.ts",
        original: "if (error !== null) done(error);\n    else if",
        replacement: "if (error !== null) done(null);\n    else if",
      },
    ],
    trial: seeds("core", "--log", "real"),
  },
  {
    name: "torn tail stays",
    about: "a torn tail stays, and the next opening finds newer batches behind it (W3)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/wal/repair.ts",
        original: "if (segment.fileBytes > segment.end || isEmpty) await",
        replacement: "if (segment.fileBytes < segment.end || isEmpty) await",
      },
    ],
    trial: seeds("core", "--log", "real"),
  },
  {
    name: "segment's name unsynced",
    about: "a segment's name is not on disk when its first record is acknowledged (W4)",
    seed: 1,
    patches: [
      {
        file: "packages/raft/src/wal/segment.ts",
        original: "await retryOnEmfile(() => fileSystem.syncDirectory(dir));\n  // Reopened",
        replacement: "// Reopened",
      },
    ],
    trial: seeds("core", "--log", "real"),
  },
];
