// Bugs that jepsen-lite and its rounds of power cuts must catch.
import { markOf } from "@raftkv/jepsen-lite/run/verdict/verdict";
import { CONTROLS as DISK_CONTROLS } from "@raftkv/kit/harness/patches";
import type { Control } from "./control.js";
import { jepsen, powerCuts } from "./trials.js";
import type { JepsenRun } from "./trials.js";

/** Accepts a failed check of one of these workloads. */
function byCheck(...names: readonly string[]): JepsenRun["caughtBy"] {
  return ({ workloads }) => {
    const bad = workloads.find((one) => markOf(one) === "BAD" && names.includes(one.name));
    return bad === undefined ? null : `${bad.name}: ${bad.explanation.split("\n")[0]}`;
  };
}

/** Like `byCheck`, but also accepts differing replicas, or a node that exits because its data is inconsistent. */
function byNodes(...names: readonly string[]): JepsenRun["caughtBy"] {
  return (verdict) =>
    verdict.findings.find((text) =>
      /the replicas differ|ended with (?:70|76)|ended with 74: .*\(S3\)/.test(text),
    ) ?? byCheck(...names)(verdict);
}

/** Accepts a finding that starts with this text. */
function byFinding(beginning: string): JepsenRun["caughtBy"] {
  return ({ findings }) => findings.find((finding) => finding.startsWith(beginning)) ?? null;
}

export const ON_PROCESSES: readonly Control[] = [
  {
    name: "ack before fsync",
    about: "the log's fsync does nothing (C8, W1)",
    seed: 11,
    patches: DISK_CONTROLS["no-fsync"],
    trial: jepsen({
      workload: "set,counter,register",
      nemesis: "power-loss",
      seconds: 45,
      caughtBy: byNodes("set", "counter", "register"),
    }),
  },
  {
    name: "reads without quorum",
    about: "a leader confirms its reads itself, and leads on without a majority (R18, R7)",
    seed: 12,
    patches: [
      {
        file: "packages/raft/src/core/read-index.ts",
        original: "if (confirmedRound < round.number)",
        replacement: "if (false)",
      },
      {
        file: "packages/raft/src/core/tick.ts",
        original: "checkQuorum(state);",
        replacement: "",
      },
    ],
    trial: jepsen({
      workload: "register",
      nemesis: "stall",
      seconds: 30,
      caughtBy: byCheck("register"),
    }),
  },
  {
    name: "lease without margin",
    about: "a lease lasts ten election timeouts, instead of ending a margin before one is over (R19)",
    seed: 19,
    patches: [
      {
        file: "packages/raft/src/core/lease.ts",
        original: "(100 - lease.marginPercent)",
        replacement: "1000",
      },
    ],
    trial: jepsen({
      workload: "register",
      nemesis: "stall,leases",
      seconds: 60,
      caughtBy: byCheck("register"),
    }),
  },
  {
    name: "no deduplication",
    about: "a retry in a session is carried out again (F3)",
    seed: 13,
    patches: [
      {
        file: "packages/fsm/src/state/sessions.ts",
        original: "if (recordedResult !== null)",
        replacement: "if (false)",
      },
    ],
    trial: jepsen({
      workload: "counter,appender,set",
      nemesis: "flaky,kill",
      seconds: 60,
      caughtBy: byCheck("counter", "appender", "set"),
    }),
  },
  {
    name: "applied twice",
    about: "an opening leaves what was written behind the checkpoint, and applies it again (S3)",
    seed: 14,
    patches: [
      {
        file: "packages/store/src/open.ts",
        original: "checkpoint === null ? 0 : await returnToCheckpoint(",
        replacement: "true ? 0 : await returnToCheckpoint(",
      },
      // A tiny memtable flushes the latest versions before the checkpoint, so that there is data to apply twice.
      { constant: "the store's memtable", value: 4096 },
    ],
    trial: jepsen({
      workload: "counter,set,bank",
      nemesis: "kill",
      seconds: 45,
      caughtBy: byNodes("counter", "set", "bank"),
    }),
  },
  {
    name: "applied index trusted",
    about: "an applied index inside LevelDB is believed, instead of returning to the checkpoint (S1, S3)",
    // This seed selects infrequent checkpoints and a large memtable.
    seed: 158,
    patches: DISK_CONTROLS["no-checkpoint"],
    trial: powerCuts(
      "no-checkpoint",
      /^the replicas differ|^the log up to|^past: |ended with (?:70|76)|ended with 74: .*\(S3\)/,
    ),
  },
  {
    name: "fast log time",
    about: "log time runs twice as fast as the leader's clock (F5)",
    seed: 41,
    patches: DISK_CONTROLS["fast-log-time"],
    trial: powerCuts("fast-log-time", /^lease: expired early/),
  },
  {
    name: "leases end early",
    about: "a lease falls due at half of its time (F5)",
    seed: 16,
    patches: [
      {
        file: "packages/fsm/src/state/leases.ts",
        original: "dueMs: logTimeMs + ttlMs,",
        replacement: "dueMs: logTimeMs + Math.floor(ttlMs / 2),",
      },
    ],
    trial: jepsen({
      workload: "lease",
      nemesis: "none",
      seconds: 40,
      caughtBy: byCheck("lease"),
    }),
  },
  {
    name: "watch skips",
    about: "a watch that reconnects goes on with what is new (F6)",
    seed: 17,
    patches: [
      {
        file: "packages/client/src/watch/watch-feed.ts",
        original: "registered(revision: number): number {",
        replacement:
          "registered(revision: number): number {\n    if (this.wasPlaced) this.nextRevision = Math.max(this.nextRevision, revision + 1);\n    this.wasPlaced = true;",
      },
    ],
    trial: jepsen({
      // Only `flaky` runs, because it takes many reconnects before a change falls into the gap.
      workload: "watch",
      nemesis: "flaky",
      seconds: 75,
      caughtBy: byCheck("watch"),
    }),
  },
  {
    name: "records before their sync",
    about: "an append is acknowledged before a majority has synced it (C8)",
    seed: 23,
    patches: DISK_CONTROLS["no-fsync"],
    trial: jepsen({
      workload: "stream",
      nemesis: "power-loss",
      seconds: 45,
      caughtBy: byNodes("stream"),
    }),
  },
  {
    name: "reads pass too long",
    about: "a read passes a deletion that another member has applied (R29)",
    seed: 25,
    patches: [
      {
        file: "packages/node/src/group/reads/applied-survey.ts",
        original: " || response.index > applied.index",
        replacement: "",
      },
      {
        file: "packages/node/src/group/reads/applied-survey.ts",
        original: "others.some(wouldFail)",
        replacement: "false",
      },
    ],
    trial: jepsen({
      workload: "deletion",
      nemesis: "none",
      seconds: 45,
      caughtBy: byCheck("deletion"),
    }),
  },
  {
    name: "follower skips",
    about: "a follower that begins inside a chunk goes on at the chunk's border (C11)",
    seed: 24,
    patches: [
      {
        file: "packages/client/src/reading/read-forwards.ts",
        original: "if (this.#nextChunkSeq <= this.#nextRecordSeq)",
        replacement:
          "if (this.#nextChunkSeq <= this.#nextRecordSeq || (this.#source.plan.follow && firstRecord.seq < this.#nextRecordSeq))",
      },
    ],
    trial: jepsen({
      workload: "stream",
      nemesis: "flaky",
      seconds: 30,
      caughtBy: byCheck("stream"),
    }),
  },
  {
    name: "jobs without claims",
    about: "a job ends without the compare on its claim (C15)",
    seed: 31,
    patches: [
      {
        file: "packages/client/src/queue/worker/batcher.ts",
        original: ".if(this.#isAlive)",
        replacement: "",
      },
    ],
    trial: jepsen({
      workload: "queue",
      nemesis: "kill,pause",
      seconds: 30,
      caughtBy: (verdict) =>
        verdict.findings.find((text) => text.includes("has no claim")) ?? byCheck("queue")(verdict),
    }),
  },
  {
    name: "lock without fencing",
    about: "what the lock protects does not look at the token",
    seed: 18,
    patches: [
      {
        file: "tests/jepsen-lite/src/run/workloads/lock.ts",
        original: "if (found !== null && Number(found.text()) > token)",
        replacement: "if (false)",
      },
    ],
    trial: jepsen({
      workload: "lock",
      nemesis: "pause",
      seconds: 40,
      caughtBy: byCheck("lock"),
    }),
  },
  {
    name: "refusals without a fault",
    about: "one call in a hundred has a millisecond until its deadline",
    seed: 20,
    patches: [
      {
        file: "packages/client/src/requests/dispatcher.ts",
        original: "this.#deadlines.add(request, timeoutMs);",
        replacement: "this.#deadlines.add(request, Math.random() < 0.01 ? 1 : timeoutMs);",
      },
    ],
    trial: jepsen({
      workload: "counter",
      nemesis: "none",
      seconds: 40,
      caughtBy: byFinding("a healthy cluster refused"),
    }),
  },
  {
    name: "answers too late",
    about: "one answer in a hundred is kept from its caller until long after the deadline",
    seed: 21,
    patches: [
      {
        file: "packages/client/src/requests/dispatcher.ts",
        original: "request.resolve(result);",
        replacement:
          "if (Math.random() < 0.01) setTimeout(() => request.resolve(result), 3 * request.timeoutMs); else request.resolve(result);",
      },
    ],
    trial: jepsen({
      workload: "counter",
      nemesis: "none",
      seconds: 40,
      caughtBy: byFinding("calls that ended long after their deadline"),
    }),
  },
  {
    name: "partitions cut nothing",
    about: "what is sent passes the cuts of the network between the nodes",
    seed: 22,
    patches: [
      {
        file: "packages/server/src/proxy/link.ts",
        original: "if (this.quality.cut)",
        replacement: "if (false)",
      },
    ],
    trial: jepsen({
      workload: "register",
      nemesis: "partition",
      seconds: 40,
      caughtBy: byFinding("nothing was tested: partition"),
    }),
  },
  {
    name: "progress overtakes",
    about:
      "an etcd stream's progress mark names the node's revision, although a watch still reads history (F6)",
    seed: 23,
    patches: [
      {
        file: "packages/etcd/src/watch/watch-stream.ts",
        original: "this.#watches.syncedRevision()",
        replacement: "this.#host.member.node.revision",
      },
    ],
    trial: jepsen({
      workload: "etcd",
      nemesis: "none",
      seconds: 20,
      caughtBy: byCheck("etcd"),
    }),
  },
  {
    name: "own clock",
    about: "a leader takes its own wall clock for the cluster's time, whatever the others say (F11)",
    seed: 24,
    patches: [
      {
        file: "packages/node/src/group/time/clock-readings.ts",
        original: "const offsets = ",
        replacement: "return ownMs; const offsets = ",
      },
    ],
    trial: jepsen({
      workload: "calendar",
      nemesis: "clock",
      seconds: 30,
      caughtBy: byCheck("calendar"),
    }),
  },
];
