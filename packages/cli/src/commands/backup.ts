import type { Argv } from "yargs";
import type { Chosen } from "../base/context.js";
import { readPointOptions } from "../connect/read-point.js";
import { backupOptions } from "../input/backup-source.js";
import { keyRangeOptions } from "../input/key-arguments.js";
import { encodingOption, flagOption, jsonOption, textOption } from "../input/shared-options.js";
import { changes } from "./backup/changes.js";
import { fetch } from "./backup/fetch.js";
import { list } from "./backup/list.js";
import { verify } from "./backup/verify.js";

function located<T>(parser: Argv<T>) {
  return parser
    .positional("location", {
      type: "string",
      demandOption: true,
      describe: "the nodes' --backup-to: a directory, or s3://BUCKET/PREFIX",
    })
    .option("json", jsonOption);
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 backup <command>\n\nReads the continuous backup of --backup-to. It needs no running cluster.")
    .command(
      "list <location>",
      "show the periods that can be restored",
      (command) =>
        located(command)
          .option("backup-key-file", { ...textOption("is not needed for a listing"), hidden: true })
          .example("$0 backup list s3://acme-backups/shop", "needs no key"),
      chosen.runs(list),
    )
    .command(
      "changes <location> [key] [end]",
      "show who changed keys, and when, beyond the cluster's history",
      (command) =>
        keyRangeOptions(backupOptions(located(command)))
          .positional("key", {
            type: "string",
            describe: "a key, or the start of a range; omit it for all keys",
          })
          .positional("end", { type: "string", describe: "the end of the range (exclusive)" })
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
        readPointOptions(backupOptions(located(command)), "take the state at")
          .positional("file", {
            type: "string",
            demandOption: true,
            describe: "the output file, which is not encrypted; - for standard output",
          })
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
        backupOptions(located(command))
          .option("all", flagOption("read every object, not only those since the second-newest snapshot"))
          .epilogue("Exits with 0 if all is intact, and with 1 if anything is damaged or missing.")
          .example("$0 backup verify /mnt/backups --all", "prints the last moment that can be restored"),
      chosen.runs(verify),
    )
    .demandCommand(1, "backup needs a command: list, changes, fetch or verify");
}
