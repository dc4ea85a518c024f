// Sending, receiving and installing snapshots, and healing a store.
import type { Mark } from "./mark.js";

export const SNAPSHOT_MARKS: readonly Mark[] = [
  {
    name: "a follower starts to receive a snapshot",
    file: "node/src/group/snapshot/receiver.ts",
    before: "this.#options.logger.info({ index }, `receiving",
  },
  {
    name: "a partial snapshot is dropped",
    file: "node/src/group/snapshot/receiver.ts",
    before: "await incoming.writer?.abort();",
  },
  {
    name: "a snapshot's chunk arrives twice",
    file: "node/src/group/snapshot/receiver.ts",
    before: "if (message.number < writer.next)",
    when: "message.number < writer.next",
  },
  {
    name: "a snapshot is complete but not yet durable",
    file: "node/src/group/snapshot/receiver.ts",
    before: "await writer.finish();",
  },
  {
    name: "a snapshot's transfer resumes in the middle",
    file: "node/src/group/snapshot/transfer.ts",
    before: "this.#resentMs = nowMs;",
    when: "this.#acknowledgedChunks > 0",
  },
  {
    name: "a snapshot's chunk is written",
    file: "node/src/group/snapshot/receiver.ts",
    before: "this.#receivedBytes += message.bytes.length;",
  },
  {
    name: "a snapshot from an earlier term is offered to the core",
    file: "node/src/group/snapshot/receiver.ts",
    before: 'this.#state = { name: "offered"',
    when: "incoming.releasedMs !== null",
  },
  {
    name: "the audit of a snapshot spills",
    file: "store/src/check/seen-records.ts",
    before: "const pieces = await this.#file.add(",
  },
  {
    name: "a sender gives up a snapshot",
    file: "node/src/group/snapshot/sender.ts",
    before: "this.#options.logger.warn({ peer }, `stopped sending",
  },
  {
    name: "a snapshot replaces a follower's log",
    file: "raft/src/core/snapshot.ts",
    before: "log.reset(base);",
    when: "withData",
  },
  {
    name: "a snapshot without data replaces a witness's log",
    file: "raft/src/core/snapshot.ts",
    before: "install(state, base, from, { withData: false });",
  },
  {
    name: "a snapshot is about to replace the store",
    file: "node/src/group/snapshot/group-snapshots.ts",
    before: "await replica.exchange(base.index);",
  },
  {
    name: "a start completes the installation of a snapshot",
    file: "store/src/snapshot/snapshot-install.ts",
    before: "await installSnapshot(directory, disk);",
  },
  {
    name: "a complete snapshot is discarded",
    file: "store/src/snapshot/snapshot-install.ts",
    before: "await fileSystem.remove(incomingPath(directory));",
  },
  {
    name: "a running node finds its store damaged",
    file: "node/src/group/healing/healing.ts",
    before: 'step({ kind: "storeDamaged" });',
  },
  {
    name: "a node starts with a damaged store",
    file: "node/src/group/healing/open-replica.ts",
    before: "options.runMark.beginUnopened();",
  },
  {
    name: "a start finds the note of an earlier damage",
    file: "node/src/group/healing/open-replica.ts",
    before: "if (noted === null) removeDamageNote",
    when: "noted !== null",
  },
  {
    name: "a healing node asks a second member",
    file: "node/src/group/healing/sources.ts",
    before: "this.#askedMs = nowMs;",
    when: "this.#tried.size > 1",
  },
  {
    name: "a member refuses a snapshot to a healing node",
    file: "node/src/group/snapshot/healing-sender.ts",
    before: 'this.#options.send(to, { kind: "declined"',
  },
  { name: "a store heals", file: "node/src/group/healing/healing.ts", before: "const tookMs = Math.round(" },
];
