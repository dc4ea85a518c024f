import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { readPointOptions } from "../connect/read-point.js";
import { backupOptions } from "../input/files/backup-source.js";
import { END, KEY_OR_ALL, keyRangeOptions } from "../input/key-arguments.js";
import {
  clusterOptions,
  encodingOption,
  flagOption,
  jsonOption,
  requiredOperand,
  textOption,
} from "../input/shared-options.js";
import { accept } from "./backup/accept.js";
import { changes } from "./backup/changes.js";
import { fetch } from "./backup/fetch.js";
import { list } from "./backup/list.js";
import { verify } from "./backup/verify.js";
import { restoreBackup } from "./snapshot/restore.js";
import { restoreOptions } from "./snapshot/restore-options.js";

function locationOptions<T>(parser: Argv<T>) {
  return parser
    .positional("location", requiredOperand("the nodes' --backup-to: a directory, or s3://BUCKET/PREFIX"))
    .option("json", jsonOption);
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage(
      "$0 backup <command>\n\nWorks with the continuous backup of --backup-to. Only accept needs a running cluster.",
    )
    .command(
      "list <location>",
      "show the periods that can be restored",
      (command) =>
        locationOptions(command)
          .option("backup-key-file", { ...textOption("is not needed for a listing"), hidden: true })
          .option("config", { ...textOption("is not needed for a listing"), hidden: true })
          .example("$0 backup list s3://acme-backups/shop", "needs no key"),
      chosen.runs(list),
    )
    .command(
      "changes <location> [key] [end]",
      "show who changed keys, and when, beyond the cluster's history",
      (command) =>
        keyRangeOptions(backupOptions(locationOptions(command)))
          .positional("key", KEY_OR_ALL)
          .positional("end", END)
          .option(
            "since",
            textOption("list the changes after this time: 2h, 09:41", "the backup's beginning"),
          )
          .option("deleted", flagOption("list only deletions"))
          .option("key-encoding", encodingOption("keys"))
          .example(
            "$0 backup changes /mnt/backups orders/ --prefix --deleted",
            "who deleted orders, oldest first",
          ),
      chosen.runs(changes),
    )
    .command(
      "fetch <location> <file>",
      "write one moment of the backup to a snapshot file",
      (command) =>
        readPointOptions(backupOptions(locationOptions(command)), "take the state at")
          .positional(
            "file",
            requiredOperand("the output file, which is not encrypted; - for standard output"),
          )
          .option("force", flagOption("overwrite an existing file"))
          .example(
            "$0 backup fetch /mnt/backups shop.snap --at 09:41",
            "prints the command that restores it",
          ),
      chosen.runs(fetch),
    )
    .command(
      "verify <location>",
      "rehearse a restore, and check the result",
      (command) =>
        backupOptions(locationOptions(command))
          .option("all", flagOption("read every object, not only those since the second-newest snapshot"))
          .option(
            "max-age",
            textOption("fail if the last moment is older than this; an idle cluster writes hourly"),
          )
          .epilogue(
            "Exits with 0 if all is intact, 1 if anything is damaged, missing or too old, and 2 if there is no backup.",
          )
          .example("$0 backup verify /mnt/backups --all", "prints the last moment that can be restored"),
      chosen.runs(verify),
    )
    .command(
      "restore <location>",
      "restore a stopped node; run it for every member",
      (command) =>
        restoreOptions(locationOptions(command))
          .demandOption("config")
          .example(
            "$0 backup restore /mnt/backups --config /etc/raftkv/n1.yaml",
            "the last moment; --at takes an earlier one",
          ),
      chosen.runs(restoreBackup),
    )
    .command(
      "accept",
      "confirm that the backup has moved, changed, lost moments or ended",
      (command) =>
        clusterOptions(command)
          .epilogue(
            "The cluster then expects what the members' settings say, and what the location still holds.",
          )
          .example("$0 backup accept", "after all members have got a new key or location"),
      chosen.runs(accept),
    );
}
