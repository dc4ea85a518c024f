import { formatSize } from "@raftkv/base";
import type { Finding } from "./finding.js";
import type { NodeStatus } from "./status.js";

const FREE_SPACE =
  "Free or add disk space, or delete keys and discard the history with `raftkv admin compact now`. " +
  "`raftkv admin history 1h` keeps it short.";
const FREE_LOG_SPACE =
  "Free or add space on that disk. If the log alone fills it, lower `--log-keep-bytes`. Never delete the log's files.";

export function hungDiskText(folders: readonly string[]): string {
  const places = folders.map((folder) => (folder === "" ? "the data directory" : `the folder ${folder}`));
  return `the disk of ${places.join(" and of ")} has completed no write for seconds`;
}

export function* diskFindings(status: NodeStatus): Generator<Finding> {
  const { diskFolder, diskFull, diskLow, hungDisks = [], name, snapshotShortage: shortage } = status;
  if (hungDisks.length > 0)
    yield {
      level: "bad",
      about: { name, word: "disk hangs" },
      title: `${name} has a disk that hangs`,
      reason: hungDiskText(hungDisks),
      advice:
        "Look at that disk and at the kernel's log. The member catches up once the disk answers. If it does not, replace the member.",
    };
  const where = diskFolder ? ` in the folder ${diskFolder.name}` : "";
  const free =
    diskLow === "inodes"
      ? `few inodes are free${where}`
      : `${formatSize(diskFolder?.freeBytes ?? status.diskFreeBytes)} are free${where}`;
  const advice =
    diskFolder?.name === "wal" && (diskFull || diskLow)
      ? `${setAsideNote(status)}${FREE_LOG_SPACE}`
      : adviceFor(status);
  const witnessNote = status.members.some(({ witness }) => witness)
    ? " Do so soon, because a witness keeps the log for a member that is behind, and fills up too."
    : "";
  if (diskFull)
    yield {
      level: "bad",
      about: { name, word: "disk full" },
      title: `${name} has a full disk`,
      reason: `its disk is full: ${free}`,
      advice: `${advice} If a compaction fails or leaves it full, add space or replace the member.${witnessNote}`,
    };
  else if (diskLow)
    yield {
      level: "warn",
      about: { name, word: "disk low" },
      title: `${name} is short of disk space`,
      reason: `it will soon refuse writes: ${free}`,
      advice,
    };
  if (!shortage || ((diskFull || diskLow) && !shortage.isWaiting)) return;
  const sizes = `about ${formatSize(shortage.neededBytes)} of disk space are needed, and ${formatSize(shortage.freeBytes)} are free`;
  yield shortage.isWaiting
    ? {
        level: "bad",
        about: { name, word: "no room" },
        title: `${name} has no room for the snapshot that it needs`,
        reason: `it cannot catch up, and does not help to commit writes: ${sizes}`,
        advice,
      }
    : {
        level: "warn",
        about: { name, word: "disk low" },
        title: `${name} would have no room for a snapshot`,
        reason: `if it falls behind and another member fails, the cluster may stop: ${sizes}`,
        advice,
      };
}

function adviceFor(status: NodeStatus): string {
  const first = status.diskLow === "inodes" ? "Look for other programs' files on that file system. " : "";
  const note = setAsideNote(status);
  return `${first}${note}${FREE_SPACE}${note === "" ? " Never delete files from the data directory." : ""}`;
}

function setAsideNote({ setAside = [] }: NodeStatus): string {
  if (setAside.length === 0) return "";
  return (
    `Its data directory holds old data that the node no longer uses, in ${setAside.join(" and ")}: ` +
    "move that to another disk, and leave all other files alone. "
  );
}
