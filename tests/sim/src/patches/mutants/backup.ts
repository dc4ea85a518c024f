// Bugs in the continuous backup. Seeds never lose a majority, clone a machine or damage an object, and they last for
// seconds, so the bugs that show only then name a test.
import { mutantsIn, noticedBy } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const testOf = (name: string): string => `packages/node/test/backup/${name}.ci.sim.test.ts`;
const inBackup = mutantsIn("node/src/backup/ship/backup.ts");
const inShipper = mutantsIn("node/src/backup/ship/shipper.ts");
const inUpload = mutantsIn("node/src/backup/ship/upload.ts");
const inPrune = mutantsIn("node/src/backup/ship/prune.ts");
const inCompaction = mutantsIn("node/src/group/replica/log-compaction.ts");
const inEntries = mutantsIn("node/src/backup/replay/entries.ts");
const inReplay = mutantsIn("node/src/backup/replay/replay.ts");
const inToPoint = mutantsIn("node/src/backup/replay/to-point.ts");
const inDates = mutantsIn("node/src/backup/replay/dates.ts");
const inFounder = mutantsIn("node/src/backup/founding/empty-founder.ts");
const inRestore = mutantsIn("node/src/backup/founding/restore-in-place.ts");
const inRecover = mutantsIn("node/src/recovery/recover.ts");
const inRecord = mutantsIn("node/src/backup/promise/record.ts");
const inRecorder = mutantsIn("node/src/backup/promise/recorder.ts");
const inInspect = mutantsIn("node/src/backup/promise/inspect.ts");
const inInspector = mutantsIn("node/src/backup/promise/inspector.ts");
const inHold = mutantsIn("node/src/peer/formation/founding-hold.ts");

export const BACKUP_MUTANTS: readonly Mutant[] = [
  ...noticedBy(
    testOf("leader-without-log"),
    inBackup("B4", "a leader takes a snapshot although another voter has the log before it", [
      "maySnapshot && !this.#waitsForLog",
      "maySnapshot",
    ]),
  ),
  inShipper("B1", "entries are shipped before they are applied", [
    "= store.applied.index;\n    const { revision } = store;",
    "= Math.max(store.applied.index, this.#serving.group.status.durableIndex);\n    const revision = 0;",
  ]),
  inUpload("B1", "a snapshot counts although one of its parts was refused", [
    '!== "BACKUP_UNAVAILABLE") throw error;',
    '!== "BACKUP_UNAVAILABLE") return;',
  ]),
  inBackup("B4", "only the leader keeps the entries that the backup lacks", [
    "return Math.min(wantedIndex, limit);",
    "return this.#host.serving.group.leads ? Math.min(wantedIndex, limit) : wantedIndex;",
  ]),
  inUpload("B4", "a snapshot counts before the log up to it is stored", ["await whenLogged();", ""]),
  mutantsIn("node/src/backup/ship/serial-task.ts")(
    "B5",
    "a member gives up on a slow request, and makes another",
    ["return this.running === null &&", "return (this.running === null || nowMs - this.startedMs > 500) &&"],
  ),
  inPrune("B7", "pruning leaves only one snapshot", ["snapshots.slice(0, -1)", "snapshots"]),
  inReplay("B8", "a replay passes the wanted revision", [
    "Math.min(BATCH_ENTRIES, revisionMax - store.revision)",
    "BATCH_ENTRIES",
  ]),
  inDates("B8", "a restore to a time omits the writes of that millisecond", [
    "entry.logTimeMs > stop.logTimeMs",
    "entry.logTimeMs >= stop.logTimeMs",
  ]),
  ...noticedBy(
    testOf("promise"),
    mutantsIn("node/src/backup/node-backup.ts")("B12", "a member without the settings knows no record", [
      "if (serving.data === null ||",
      "if (this.#destination === null || serving.data === null ||",
    ]),
    inRecord("B12", "any leader's key counts as kept", ["id === record.keyId ||", "true ||"]),
    inInspector("B12", "a backup that has begun anew counts as whole", [
      "from?.index === recordAtStart.fromIndex",
      "true",
    ]),
    inInspect("B13", "a log object's size is ignored", [
      "if (isCut) truncatedLogs",
      "if (false) truncatedLogs",
    ]),
    inInspect("B13", "the parts are not listed", ["await lackingParts(folder, snapshots)", "[] as string[]"]),
    inInspect("B13", "only the manifest is read back", ["readsAllParts ? snapshots", "false ? snapshots"]),
    inInspect("B12", "an inherited period needs no keys", ["record.fromMs === 0 ? snapshots : []", "[]"]),
    inInspect("B13", "damage without a name is forgotten", ["record.unnamedIndex + 1", "0"]),
    inInspect("B13", "only the newest log is read back", [
      "Math.min(doneIndex, newestSnapshot.index)",
      "newestSnapshot.index",
    ]),
    inBackup("B13", "damage causes snapshots without a pause", ["&& !isPaused", ""]),
    inShipper("B13", "damage causes no snapshot", [
      "Math.max(this.#damagedIndex, soundIndex)",
      "this.#damagedIndex",
    ]),
    inInspector("B13", "the leader verifies", ["=> !leader)", "=> leader)"]),
    inRecorder("B14", "a leader prunes by its own retention", ["this.#host.record.value?.keepMs ?? 0", "0"]),
    inRecord("B14", "one member shortens the retention", [
      "shorter.length < members.length",
      "shorter.length === 0",
    ]),
    inRecord("B14", "a forgotten setting shortens the retention", [
      "keepMs !== NUMERIC_SETTINGS.backupKeepMs.default",
      "true",
    ]),
    inInspect("B15", "a copy does not notice that its source lives", [
      "if (highestIndex > recordedIndex)",
      "if (recordedIndex === 0 && highestIndex > 0)",
    ]),
    inFounder("B15", "a copy is restored as the node's own", ["if (isCopy)", "if (false)"]),
    inRecord("B15", "a standby gets a vote", ["record.standbys.length > 0", "false"]),
    inBackup("B16", "every pruning lists the old objects", ["this.#prunedIndex = oldestToKeep.index;", ""]),
    mutantsIn("node/src/backup/location/retrying.ts")("B17", "a failed read ends a restore", [
      ".catch(backOff)",
      "",
    ]),
  ),
  ...noticedBy(
    testOf("histories"),
    inShipper("B2", "a log object does not repeat the entry before it", [
      "this.shipped === this.#baseIndex ? this.shipped + 1 : this.shipped",
      "this.shipped + 1",
    ]),
    inEntries("B2", "a replay does not compare overlapping entries", [
      "earlierChecksum !== frameChecksum(frame)",
      "false",
    ]),
    inEntries("B2", "a replay goes on across a gap", [
      "if (object.first > lastIndex + 1) break;",
      "lastIndex = Math.max(lastIndex, object.first - 1);",
    ]),
    inShipper("B3", "a leader continues a backup that is ahead of it", [
      "if (highestIndex > commitIndex)",
      "if (false)",
    ]),
    inShipper("B3", "a leader does not compare the last object with its log", [
      "if (at !== null) throw",
      "if (false) throw",
    ]),
    mutantsIn("node/src/backup/ship/view.ts")(
      "B3",
      "a log object that ends at the snapshot is not compared",
      ["index >= view.highestIndex", "index > view.highestIndex"],
    ),
    inShipper("B3", "a leader judges the backup without a majority", [
      "if (!isConfirmed || !group.leads || group.term !== this.term) return false;",
      "",
    ]),
    inReplay("B8", "a replay does not check the recorded revision", [
      "object.revision !== store.revision",
      "false",
    ]),
    inDates("B8", "an entry after downtime is dated by the old term's calendar", [
      "if (frame.term !== term || command",
      "if (command",
    ]),
    inShipper("B8", "a deposed leader dates an object by its own clock", [
      "Math.max(stampMs, performance.now() + this.#offsetMs)",
      "group.time.nowMs()",
    ]),
  ),
  ...noticedBy(
    testOf("outage"),
    inUpload("B1", "a second snapshot of one index overwrites the parts of the first", [
      "id: newId()",
      'id: "00000000"',
    ]),
    inCompaction("B4", "the log is kept for the backup without a limit", [
      "Math.max(compactable(withoutBackup), snapshotBound)",
      "compactable(withoutBackup)",
    ]),
    inCompaction("B4", "the log is kept for the backup on a full disk", [
      "hasSpare() ? Math.max(compactable(withoutBackup), snapshotBound) : withoutBackup",
      "Math.max(compactable(withoutBackup), this.#indexBeforeTail(policy.logKeepSnapshotBytes))",
    ]),
    inBackup("B5", "a founder's hanging request is not counted", [
      "void this.#snapshotTask.run(() => host.founded);",
      "",
    ]),
    inBackup("B6", "a follower's lag stands still while its listing hangs", ["|| isStuck ?", "?"]),
    inBackup("B6", "entries without a snapshot before them end the lag", [
      "this.#backlog.restorable(this.#view?.end?.index ?? 0);",
      "this.#backlog.restorable(this.#view?.highestIndex ?? 0);",
    ]),
  ),
  ...noticedBy(
    testOf("pruning"),
    inBackup("B7", "the leader prunes by its own clock", ["#prune(steadyMs,", "#prune(Date.now(),"]),
    inBackup("B7", "the leader prunes while no majority agrees on the time", [
      "time.agreedMs()",
      "time.nowMs()",
    ]),
    inPrune("B7", "the snapshot that remains is not read back", ["await requireReadable(folder, kept);", ""]),
    inPrune("B7", "parts are pruned before their manifest", [
      '["snapshots", "parts", "log"]',
      '["parts", "snapshots", "log"]',
    ]),
  ),
  ...noticedBy(
    testOf("clock-errors"),
    inBackup("B7", "pruning believes a clock that has just jumped", [
      "(steadyMs, keepMs)",
      "(agreedMs, keepMs)",
    ]),
    inDates("F20", "a restore begins at a snapshot that a wrong clock has dated too early", [
      "readings.some(isTooLate)",
      "false",
    ]),
    inToPoint("F20", "a restore guesses among several revisions", ["new Set(revisions).size > 1", "false"]),
  ),
  ...noticedBy(
    "packages/node/test/recovery/recover.ci.sim.test.ts",
    inRecover("R37", "a recovery ignores its obstacle", [
      "if (survey.obstacle !== null) throw survey.obstacle;",
      "",
    ]),
    inRecover("R37", "a recovery that starts late repeats revisions", ["jumpsFrom: revision,", ""]),
    inRecover("R37", "an interrupted recovery forgets its new record", [
      "saveRecord(survey.isDrill ? stagedOf(dataDir) : restoringOf(dataDir), record);",
      "",
    ]),
    mutantsIn("node/src/recovery/remains.ts")("R37", "a recovery drops the end of the log", [
      "log.end.index > at.index",
      "false",
    ]),
  ),
  ...noticedBy(
    testOf("auto-restore"),
    inRestore("B9", "every restore begins at the same revision", ["jumps: true", "jumps: false"]),
    inRestore("B9", "a restore keeps the history", ["markCompacted: true", "markCompacted: false"]),
    inFounder("B10", "a location that fails counts as empty", [
      'catalogOf(destination.location, "recent");',
      'catalogOf(destination.location, "recent").catch(() => []);',
    ]),
    mutantsIn("node/src/peer/formation/check-peer.ts")("B10", "a held node confirms other founders", [
      "hold.reason !== null && peer.clusterId === null",
      "false",
    ]),
    mutantsIn("node/src/peer/formation/formation.ts")(
      "B10",
      "a held node that lists only itself forms a cluster",
      ["...withoutCallers }", "...withoutCallers, holdReason: null }"],
    ),
    inHold("B11", "a silent member counts as empty", ["name !== own && !isHeard(name)", "false"]),
    inHold("B11", "a node restores although it has met a member of a cluster", [
      "[...this.#emptyMs.values()].includes(null)",
      "false",
    ]),
    inFounder("B11", "a node restores while the old cluster still writes", [
      "=== fingerprintOf(clusters)",
      '!== "?"',
    ]),
    inRestore("B11", "the store of an unfinished restore is kept", [
      "rmSync(storeOf(dataDir), { recursive: true });",
      "",
    ]),
    inToPoint("B11", "a restore ends at a gap", [
      "revision === null ? replay.index >= backup.highestIndex :",
      "revision === null ? true :",
    ]),
  ),
];
