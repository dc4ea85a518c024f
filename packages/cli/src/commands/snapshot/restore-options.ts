import type { Argv } from "yargs";
import { readPointOptions } from "../../connect/read-point.js";
import { backupOptions } from "../../input/files/backup-source.js";
import { flagOption, jsonOption, textOption } from "../../input/shared-options.js";

/** Adds the options that `snapshot restore` and `backup restore` share. */
export function restoreOptions<T>(parser: Argv<T>) {
  return readPointOptions(backupOptions(parser), "restore a continuous backup to")
    .describe("config", "restore the stopped node that has this settings file, in its data directory")
    .option("name", textOption("restore only this member, for a cluster on several machines"))
    .option("data-dir", textOption("the member's data directory"))
    .option("initial-cluster", textOption("all members, NAME=HOST:PORT,…, as for node start"))
    .option(
      "bump-revision",
      textOption(
        "skip at least this many revisions; 0 skips none, so fencing tokens repeat",
        "above all earlier tokens",
      ),
    )
    .option("mark-compacted", flagOption("make reads and watches of older revisions fail"))
    .option("hold-expiry", flagOption("pause expiry and stream trimming until admin resume-expiry"))
    .option("control", flagOption("read the restored data back and check its hash against the snapshot"))
    .option("json", jsonOption)
    .epilogue(
      "The restored cluster gets a new id, so members and clients of the old cluster cannot mistake it for " +
        "theirs. Leases are kept and renewed in full. Client sessions are dropped.",
    );
}
