// Bugs that the simulator of whole nodes must catch.
import type { Control } from "./control.js";
import { seeds, simulatedTest } from "./trials.js";

const POSITIONS = "packages/node/test/group/positions.ci.sim.test.ts";

export const IN_WHOLE_NODES: readonly Control[] = [
  {
    name: "forwarded twice",
    about: "a write that is forwarded again gets a new number (C10)",
    seed: 1,
    patches: [
      {
        file: "packages/node/src/service/forward/forwarder.ts",
        original: "if (call.session !== this.#session.id) this.#session.add(call);",
        replacement: "this.#session.remove(call); this.#session.add(call);",
      },
    ],
    trial: seeds("whole", "--workloads", "etcd-model"),
  },
  {
    name: "header of another revision",
    about: "a range's header has the member's latest revision (E1)",
    seed: 1,
    patches: [
      {
        file: "packages/etcd/src/kv/ranges.ts",
        original: "caller.member.header(scan.latestRevision) }),",
        replacement: "caller.member.header() }),",
      },
    ],
    trial: seeds("whole", "--workloads", "etcd-model"),
  },
  {
    name: "resent in a new session",
    about: "a write whose reply was lost is resent in a new session (F3)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/requests/retry.ts",
        original: 'if (state.hasLostReply) return { kind: "unknown" };',
        replacement: "",
      },
    ],
    trial: seeds("whole", "--workloads", "counter", "--faults", "lost-replies"),
  },
  {
    name: "moved watch skips",
    about: "a watch that moves resumes at the new node's revision (F6)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/watch/watch-feed.ts",
        original: "if (this.nextRevision === 0) this.nextRevision = revision + 1;",
        replacement: "this.nextRevision = Math.max(this.nextRevision, revision + 1);",
      },
    ],
    trial: seeds("whole", "--workloads", "watch"),
  },
  {
    name: "waiter jumps the line",
    about: "a waiter takes the lock when the waiter before it gives up (F5)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/recipes/candidate.ts",
        original: " signal.throwIfAborted();",
        replacement: " return signal.throwIfAborted();",
      },
    ],
    trial: seeds("whole", "--workloads", "holders"),
  },
  {
    name: "two workers for a job",
    about: "the loser of a claim runs the job too (C15)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/queue/worker/claimed-jobs.ts",
        original: "key !== claim.key",
        replacement: "false",
      },
    ],
    trial: seeds("whole", "--workloads", "queue"),
  },
  {
    name: "read passes a revocation",
    about: "a get passes the revocation of its key's lease (R28)",
    seed: 1,
    patches: [
      {
        file: "packages/node/src/group/reads/unapplied-entries.ts",
        original: "return this.#mayExpireLeases || this.#revokedLeases.size > 0;",
        replacement: "return this.#mayExpireLeases;",
      },
    ],
    trial: seeds("whole", "--workloads", "reads"),
  },
  {
    name: "stream's name freed early",
    about: "a stream's name is free before its chunks are gone (F7)",
    seed: 1,
    patches: [
      {
        file: "packages/fsm/src/stream/stream-change.ts",
        original: "stream.isDeleting && stream.chunksWaiting === 0",
        replacement: "stream.isDeleting",
      },
    ],
    trial: seeds("whole", "--workloads", "retention"),
  },
  {
    name: "touch empties",
    about: "a touch empties the value (F9)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/model/operations.ts",
        original: "toTtlMs(ttlSeconds), keepValue: true }",
        replacement: "toTtlMs(ttlSeconds), keepValue: false }",
      },
    ],
    trial: seeds("whole", "--workloads", "history"),
  },
  {
    name: "else branch unchecked",
    about: "only the first branch of a transaction is authorized (A3)",
    seed: 1,
    patches: [
      {
        file: "packages/fsm/src/auth/rights.ts",
        original: "for (const op of txn.else)",
        replacement: "for (const op of txn.then)",
      },
    ],
    trial: seeds("whole", "--workloads", "users"),
  },
  {
    name: "compaction past checkpoint",
    about: "the log is compacted up to the applied index instead of the checkpoint (S4)",
    seed: 1,
    patches: [
      {
        file: "packages/node/src/group/group-parts.ts",
        original: "compaction.after(checkpoint)",
        replacement: "compaction.after(applier.appliedIndex)",
      },
    ],
    trial: seeds("whole", "--workloads", "register"),
  },
  {
    name: "undo goes too far",
    about: "an undo reverses a later change (F14)",
    seed: 1,
    patches: [
      {
        file: "packages/fsm/src/history/undo.ts",
        original:
          'if (newest.modRevision !== expectedRevision && !hasExpired) return withoutWrite("changed");',
        replacement: "",
      },
    ],
    trial: seeds("whole", "--workloads", "past"),
  },
  {
    name: "restore goes too far",
    about: "a replay passes the wanted revision (B8)",
    seed: 1,
    patches: [
      {
        file: "packages/node/src/backup/replay/replay.ts",
        original: "Math.min(BATCH_ENTRIES, revisionMax - store.revision)",
        replacement: "BATCH_ENTRIES",
      },
    ],
    trial: seeds("whole", "--workloads", "register"),
  },
  {
    name: "consumer commits blindly",
    about: "a consumer commits without checking its position again (C12)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/consumer/consumer.ts",
        original: "tx.relyOn(key, stillAt(key, from));",
        replacement: "tx.relyOn(key, []);",
      },
    ],
    trial: seeds("whole", "--workloads", "consumer"),
  },
  {
    name: "key ends under an add",
    about: "a key of an ordered queue ends although an add has slipped in (C35)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/queue/ordered/items.ts",
        original: ".if(compare(folder.tail).modRevision.equals(tail?.modRevision ?? 0))",
        replacement: "",
      },
    ],
    trial: seeds("whole", "--workloads", "ordered-jobs"),
  },
  {
    name: "key without a successor",
    about: "a key that goes on gets no next job (C35)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/queue/ordered/items.ts",
        original: "String(number)), ...writes]",
        replacement: "String(number))]",
      },
    ],
    trial: seeds("whole", "--workloads", "ordered-jobs"),
  },
  {
    name: "once runs twice",
    about: "an add with `once` overlooks a result (C35)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/queue/ordered/adds.ts",
        original: "earlier?.kv || result",
        replacement: "earlier?.kv",
      },
    ],
    trial: seeds("whole", "--workloads", "ordered-jobs"),
  },
  {
    name: "wait overlooks a death",
    about: "a wait for a job does not see that it has died (C34)",
    seed: 1,
    patches: [
      {
        file: "packages/client/src/queue/waiting.ts",
        original: 'pointer?.text() === ""',
        replacement: "false",
      },
    ],
    trial: seeds("whole", "--workloads", "ordered-jobs"),
  },
  {
    name: "checkpoint before the sync",
    about: "a checkpoint does not wait for the log (S2)",
    seed: 1,
    patches: [
      {
        file: "packages/node/src/group/group-parts.ts",
        original: "() => durable(log)",
        replacement: "async () => {}",
      },
    ],
    trial: simulatedTest(POSITIONS, "a checkpoint is not ahead of the synced log"),
  },
  {
    name: "backup ahead of the store",
    about: "the backup counts an entry that is not applied (B1)",
    seed: 1,
    patches: [
      {
        file: "packages/node/src/backup/ship/shipper.ts",
        original: "this.shipped = index;",
        replacement: "this.shipped = index + 1;",
      },
    ],
    trial: simulatedTest(POSITIONS, "only applied entries are backed up"),
  },
];
