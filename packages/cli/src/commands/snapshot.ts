import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import {
  consistencyOption,
  endpointOptions,
  flagOption,
  jsonOption,
  requiredOperand,
  textOption,
  timeoutOption,
} from "../input/shared-options.js";
import { inspect } from "./snapshot/inspect.js";
import { restore } from "./snapshot/restore.js";
import { restoreOptions } from "./snapshot/restore-options.js";
import { save } from "./snapshot/save.js";

const fileOption = requiredOperand("a saved snapshot, plain or in gzip; - for standard input");

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 snapshot <command>\n\nBacks up a whole cluster to one file, and restores it.")
    .command(
      "save <file>",
      "save a snapshot of the running cluster",
      (command) =>
        endpointOptions(command)
          .positional("file", {
            ...fileOption,
            describe: "the output file, which is written atomically; - for standard output",
          })
          .option(
            "timeout",
            timeoutOption("5s", "how long to wait for a node to respond or to send more data"),
          )
          .option("consistency", consistencyOption("serializable works without a majority but may be stale"))
          .option("force", flagOption("overwrite an existing file"))
          .option("json", jsonOption)
          .epilogue(
            "The snapshot comes from the first endpoint that provides one, whether leader or follower. Writes " +
              "continue meanwhile. The node's --snapshot-bytes-per-second limits the bandwidth.",
          )
          .example("$0 snapshot save backup.snap", "contains every write acknowledged so far")
          .example(
            "$0 snapshot save backup.snap --endpoints 127.0.0.1:7402 --force",
            "save from a specific node",
          ),
      chosen.runs(save),
    )
    .command(
      "inspect <file>",
      "verify a snapshot file and summarize its contents",
      (command) =>
        command
          .positional("file", fileOption)
          .option("json", jsonOption)
          .epilogue(
            "Exits with 0 if the snapshot is intact. If it is damaged, prints the offset and exits with 1.",
          )
          .example("$0 snapshot inspect backup.snap", "show its index, revision, key count and hashes"),
      chosen.runs(inspect),
    )
    .command(
      "restore <file>",
      "create a new cluster from a snapshot file or a continuous backup",
      (command) =>
        restoreOptions(command)
          .positional("file", {
            ...fileOption,
            describe: `${fileOption.describe}; or the location of --backup-to`,
          })
          .option("dir", textOption("restore a local cluster into this directory", ".raftkv"))
          .option("nodes", textOption("the number of nodes in the local cluster", "3"))
          .option("client-port", textOption("the first client port; 0 picks free ports", "7401"))
          .option("peer-port", textOption("the first peer port; 0 picks free ports", "7501"))
          .example(
            "$0 snapshot restore backup.snap --config /etc/raftkv/n1.yaml",
            "run on n1's machine, and likewise on the others",
          )
          .example(
            "$0 snapshot restore s3://acme-backups/shop --config /etc/raftkv/n1.yaml --at 2026-01-31T09:41Z",
            "the same, from a moment of the continuous backup",
          )
          .example(
            "$0 snapshot restore backup.snap --dir restored",
            "three local nodes; start them with cluster start --dir restored",
          )
          .example(
            "$0 snapshot restore backup.snap --name n1 --data-dir /var/lib/raftkv --initial-cluster n1=10.0.0.1:7501,n2=10.0.0.2:7501,n3=10.0.0.3:7501",
            "the same, without a settings file",
          ),
      chosen.runs(restore),
    );
}
