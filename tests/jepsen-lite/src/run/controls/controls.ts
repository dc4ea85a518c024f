import { CONTROLS as DISK_CONTROLS, EARLY_LEASES } from "@raftkv/kit/harness/patches";
import type { Control, Patch } from "@raftkv/kit/harness/patches";
import type { Mode } from "../rounds/run.js";
import type { RunVerdict } from "../verdict/verdict.js";

/** A deliberate bug, and the run that must detect it. */
export interface BrokenBuild {
  readonly name: string;
  readonly about: string;
  readonly seed: number;
  readonly run: JepsenRun | PowerLossRun;
}

/** A run of `npm run jepsen` with these patches applied. */
export interface JepsenRun {
  readonly kind: "jepsen";
  readonly patches: readonly Patch[];
  readonly workload: string;
  readonly nemesis: string;
  readonly seconds: number;
  /** Describes the check that caught the bug, or returns null. A failure for any other reason does not count. */
  readonly caughtBy: (verdict: RunVerdict) => string | null;
}

/** A run of `npm run jepsen -- --rounds N`, whose load leaves more unsynced data than the jepsen workloads do. */
export interface PowerLossRun {
  readonly kind: "power-loss";
  readonly control: Control;
  readonly mode: Mode;
  readonly rounds: number;
}

const at = (package_: string, file: string): string => new URL(file, import.meta.resolve(package_)).href;

/** Accepts a failed check of one of these workloads. */
function byCheck(...names: readonly string[]): JepsenRun["caughtBy"] {
  return ({ workloads }) => {
    const bad = workloads.find(({ name, ok }) => ok === false && names.includes(name));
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

export const BROKEN_BUILDS: readonly BrokenBuild[] = [
  {
    name: "ack before fsync",
    about: "the log's fsync does nothing (C8, W1)",
    seed: 11,
    run: {
      kind: "jepsen",
      patches: DISK_CONTROLS["no-fsync"],
      workload: "set,counter,register",
      nemesis: "power-loss",
      seconds: 45,
      caughtBy: byNodes("set", "counter", "register"),
    },
  },
  {
    name: "reads without quorum",
    about: "a leader confirms its reads itself, and leads on without a majority (R18, R7)",
    seed: 12,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("raft-ts", "core/read-index.js"),
          original: "if (confirmedRound < round.number)",
          replacement: "if (false)",
        },
        {
          url: at("raft-ts", "core/tick.js"),
          original: "checkQuorum(state);",
          replacement: "",
        },
      ],
      workload: "register",
      nemesis: "partition",
      seconds: 90,
      caughtBy: byCheck("register"),
    },
  },
  {
    name: "lease without margin",
    about: "a lease lasts ten election timeouts, instead of ending a margin before one is over (R19)",
    seed: 19,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("raft-ts", "core/lease.js"),
          original: "(100 - lease.marginPercent)",
          replacement: "1000",
        },
      ],
      workload: "register",
      nemesis: "stall,leases",
      seconds: 60,
      caughtBy: byCheck("register"),
    },
  },
  {
    name: "no deduplication",
    about: "a retry in a session is carried out again (F3)",
    seed: 13,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/fsm", "state/sessions.js"),
          original: "if (recordedResult !== null)",
          replacement: "if (false)",
        },
      ],
      workload: "counter,appender,set",
      nemesis: "flaky,kill",
      seconds: 60,
      caughtBy: byCheck("counter", "appender", "set"),
    },
  },
  {
    name: "applied twice",
    about: "an opening leaves what was written behind the checkpoint, and applies it again (S3)",
    seed: 14,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/store", "open.js"),
          original: "checkpoint === null ? 0 : await returnToCheckpoint(",
          replacement: "true ? 0 : await returnToCheckpoint(",
        },
        // A tiny memtable flushes the latest versions before the checkpoint, so that there is data to apply twice.
        {
          url: at("@raftkv/store", "options.js"),
          original: "memtableBytesMax: 64 * MIB",
          replacement: "memtableBytesMax: 4096",
        },
      ],
      workload: "counter,set,bank",
      nemesis: "kill",
      seconds: 45,
      caughtBy: byNodes("counter", "set", "bank"),
    },
  },
  {
    name: "applied index trusted",
    about: "an applied index inside LevelDB is believed, instead of returning to the checkpoint (S1, S3)",
    // This seed selects infrequent checkpoints and a large memtable.
    seed: 158,
    run: { kind: "power-loss", control: "no-checkpoint", mode: "nosync", rounds: 20 },
  },
  {
    name: "leases end early",
    about: "a lease falls due at half of its time (F5)",
    seed: 16,
    run: {
      kind: "jepsen",
      patches: [EARLY_LEASES],
      workload: "lease",
      nemesis: "none",
      seconds: 40,
      caughtBy: byCheck("lease"),
    },
  },
  {
    name: "watch skips",
    about: "a watch that reconnects goes on with what is new (F6)",
    seed: 17,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/client", "watch/watch-feed.js"),
          original: "if (this.nextRevision === 0)",
          replacement:
            "if (this.wasPlaced) this.nextRevision = Math.max(this.nextRevision, revision + 1);\n        this.wasPlaced = true;\n        if (this.nextRevision === 0)",
        },
      ],
      // Only `flaky` runs, because it takes many reconnects before a change falls into the gap.
      workload: "watch",
      nemesis: "flaky",
      seconds: 75,
      caughtBy: byCheck("watch"),
    },
  },
  {
    name: "records before their sync",
    about: "an append is acknowledged before a majority has synced it (C8)",
    seed: 23,
    run: {
      kind: "jepsen",
      patches: DISK_CONTROLS["no-fsync"],
      workload: "stream",
      nemesis: "power-loss",
      seconds: 45,
      caughtBy: byNodes("stream"),
    },
  },
  {
    name: "reads pass too long",
    about: "a read passes a deletion that another member has applied (R29)",
    seed: 25,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/node", "group/reads/applied-survey.js"),
          original: " || response.index > applied.index",
          replacement: "",
        },
        {
          url: at("@raftkv/node", "group/reads/applied-survey.js"),
          original: "others.some(wouldFail)",
          replacement: "false",
        },
      ],
      workload: "deletion",
      nemesis: "none",
      seconds: 45,
      caughtBy: byCheck("deletion"),
    },
  },
  {
    name: "follower skips",
    about: "a follower that begins inside a chunk goes on at the chunk's border (C11)",
    seed: 24,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/client", "reading/read-forwards.js"),
          original: "if (this.#nextChunkSeq <= this.#nextRecordSeq)",
          replacement:
            "if (this.#nextChunkSeq <= this.#nextRecordSeq || (this.#source.plan.follow && firstRecord.seq < this.#nextRecordSeq))",
        },
      ],
      workload: "stream",
      nemesis: "flaky",
      seconds: 30,
      caughtBy: byCheck("stream"),
    },
  },
  {
    name: "jobs without claims",
    about: "a job ends without the compare on its claim (C15)",
    seed: 31,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/client", "queue/worker/batcher.js"),
          original: ".if(this.#isAlive)",
          replacement: "",
        },
      ],
      workload: "queue",
      nemesis: "kill,pause",
      seconds: 30,
      caughtBy: (verdict) =>
        verdict.findings.find((text) => text.includes("has no claim")) ?? byCheck("queue")(verdict),
    },
  },
  {
    name: "lock without fencing",
    about: "what the lock protects does not look at the token",
    seed: 18,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: new URL("../workloads/lock.js", import.meta.url).href,
          original: "if (found !== null && Number(found.text()) > token)",
          replacement: "if (false)",
        },
      ],
      workload: "lock",
      nemesis: "pause",
      seconds: 40,
      caughtBy: byCheck("lock"),
    },
  },
  {
    name: "refusals without a fault",
    about: "one call in a hundred has a millisecond until its deadline",
    seed: 20,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/client", "requests/dispatcher.js"),
          original: "this.#deadlines.add(request, timeoutMs);",
          replacement: "this.#deadlines.add(request, Math.random() < 0.01 ? 1 : timeoutMs);",
        },
      ],
      workload: "counter",
      nemesis: "none",
      seconds: 40,
      caughtBy: byFinding("a healthy cluster refused"),
    },
  },
  {
    name: "answers too late",
    about: "one answer in a hundred is kept from its caller until long after the deadline",
    seed: 21,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/client", "requests/dispatcher.js"),
          original: "request.resolve(result);",
          replacement:
            "if (Math.random() < 0.01) setTimeout(() => request.resolve(result), 3 * request.timeoutMs); else request.resolve(result);",
        },
      ],
      workload: "counter",
      nemesis: "none",
      seconds: 40,
      caughtBy: byFinding("calls that ended long after their deadline"),
    },
  },
  {
    name: "partitions cut nothing",
    about: "what is sent passes the cuts of the network between the nodes",
    seed: 22,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: new URL("link.js", import.meta.resolve("@raftkv/server/proxy")).href,
          original: "if (this.quality.cut)",
          replacement: "if (false)",
        },
      ],
      workload: "register",
      nemesis: "partition",
      seconds: 40,
      caughtBy: byFinding("nothing was tested: partition"),
    },
  },
  {
    name: "progress overtakes",
    about:
      "an etcd stream's progress mark names the node's revision, although a watch still reads history (F6)",
    seed: 23,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/etcd", "watch/watch-stream.js"),
          original: "this.#watches.syncedRevision()",
          replacement: "this.#host.member.node.revision",
        },
      ],
      workload: "etcd",
      nemesis: "none",
      seconds: 20,
      caughtBy: byCheck("etcd"),
    },
  },
  {
    name: "own clock",
    about: "a leader takes its own wall clock for the cluster's time, whatever the others say (F11)",
    seed: 24,
    run: {
      kind: "jepsen",
      patches: [
        {
          url: at("@raftkv/node", "group/time/clock-readings.js"),
          original: "const offsets = ",
          replacement: "return ownMs; const offsets = ",
        },
      ],
      workload: "calendar",
      nemesis: "clock",
      seconds: 30,
      caughtBy: byCheck("calendar"),
    },
  },
];
