// Marks in the product's rare branches. A long run fails if no seed reaches one, because that branch was then not tested.
import type { Patch } from "@raftkv/kit/sim";
import { AUTO_MARKS } from "./auto.js";
import { BACKUP_MARKS } from "./backup.js";
import { CLIENT_MARKS } from "./clients.js";
import { DISK_MARKS } from "./disks.js";
import { FORWARDING_MARKS } from "./forwarding.js";
import type { Mark } from "./mark.js";
import { READ_MARKS } from "./reads.js";
import { RELAY_MARKS } from "./relays.js";
import { SNAPSHOT_MARKS } from "./snapshots.js";
import { STATE_MARKS } from "./state.js";
import { UPKEEP_MARKS } from "./upkeep.js";

export const MARKS: readonly Mark[] = [
  ...FORWARDING_MARKS,
  ...CLIENT_MARKS,
  ...RELAY_MARKS,
  ...READ_MARKS,
  ...STATE_MARKS,
  ...UPKEEP_MARKS,
  ...AUTO_MARKS,
  ...SNAPSHOT_MARKS,
  ...DISK_MARKS,
  ...BACKUP_MARKS,
];

export const MARK_PATCHES: readonly Patch[] = MARKS.map(({ before, file, name, when = "true" }) => ({
  file: `packages/${file}`,
  original: before,
  replacement: `if (${when}) __simulator.mark(${JSON.stringify(name)}); ${before}`,
}));
