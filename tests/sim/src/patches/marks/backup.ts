// Shipping, snapshots and pruning of the continuous backup.
import type { Mark } from "./mark.js";

const BACKUP = "node/src/backup/ship/backup.ts";
const SHIPPER = "node/src/backup/ship/shipper.ts";
const UPLOAD = "node/src/backup/ship/upload.ts";

export const BACKUP_MARKS: readonly Mark[] = [
  {
    name: "a deposed leader ships once more",
    file: BACKUP,
    before: "this.#last.ship = performance.now();",
    when: "!this.#host.serving.group.leads",
  },
  {
    name: "a deposed leader finishes its snapshot for the backup",
    file: BACKUP,
    before: "const isBehind =",
    when: "this.#shipper !== shipper",
  },
  {
    name: "a snapshot is given up, because the backup lacks the log before it",
    file: BACKUP,
    before: "if (isBehind())\n",
    when: "isBehind()",
  },
  {
    name: "a leader lists the backup, and is not confirmed",
    file: SHIPPER,
    before: "if (!isConfirmed ||",
    when: "!isConfirmed",
  },
  {
    name: "a leader has lost the log that the backup lacks",
    file: SHIPPER,
    before: "const resumeIndex = [end",
    when: "end !== null && end.index < this.#baseIndex",
  },
  {
    name: "the log is compacted while it is shipped",
    file: SHIPPER,
    before: "if (this.shipped < this.#baseIndex ||",
  },
  { name: "a snapshot's part is sent again", file: UPLOAD, before: "await delay(backupEveryMs" },
  { name: "a snapshot's part takes too long", file: UPLOAD, before: "isGivenUp = true;" },
  { name: "a failed snapshot's parts are removed", file: UPLOAD, before: "await folder.remove(parts)" },
  {
    name: "pruning has removed the manifests, and not yet the rest",
    file: "node/src/backup/ship/prune.ts",
    before: "await folder.remove(names);",
    when: 'kind === "parts" && count > 0',
  },
  {
    name: "the backup holds back a compaction",
    file: "node/src/group/replica/log-compaction.ts",
    before: "return logIndex(Math.min(withoutBackup, forBackup));",
    when: "forBackup < withoutBackup",
  },
  {
    name: "a replay meets objects of two shippers that overlap",
    file: "node/src/backup/replay/entries.ts",
    before: "for (const frame of frames) checksums.push",
    when: "overlap > 1 && at > 0",
  },
  {
    name: "an empty node finds a backup, and joins its cluster",
    file: "node/src/backup/founding/empty-founder.ts",
    before: "if (clusters.length === 0) formation.release(null);",
    when: "clusters.length > 0",
  },
];
