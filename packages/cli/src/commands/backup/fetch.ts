// `raftkv backup fetch` replays a continuous backup up to one moment, and writes that state as a snapshot file.
import { shellWord } from "@raftkv/node/visible-text";
import type { Context, ExitCode } from "@raftkv/base/command";
import { EXIT, counted } from "@raftkv/base/command";
import { readPointOf } from "../../connect/read-point.js";
import type { ReadPointArguments } from "../../connect/read-point.js";
import { requireLatest, reachedText, withBackup } from "../../input/files/backup-source.js";
import type { BackupArguments } from "../../input/files/backup-source.js";
import { say, sayJson } from "../../output/output.js";
import { snapshotTarget } from "../snapshot/target.js";
import { markJson } from "./list.js";

interface FetchArguments extends BackupArguments, ReadPointArguments {
  readonly location: string;
  readonly file: string;
  readonly force: boolean;
  readonly json: boolean;
}

export async function fetch(context: Context, argv: FetchArguments): Promise<ExitCode> {
  // The point is a revision or a time. Null selects the latest moment.
  const point = readPointOf(argv) || null;
  const { file } = argv;
  const target = snapshotTarget(context, file, argv.force);
  const { bumpRevision, ...fetched } = await withBackup(
    context,
    argv,
    { doing: "replaying", point },
    async (opened) => {
      // `node` is the lazily loaded node package, and `work` has the replay's temporary directory and callbacks.
      const { clusters, node, work } = opened;
      // This call refuses to fall back silently to an older cluster of the location.
      requireLatest(opened);
      const done = await target.fill((write) =>
        node.fetchSnapshot(opened, work, (piece) => write(piece as Buffer)),
      );
      // The file does not know the location's later revisions, so the suggested command carries the difference (B9).
      return { ...done, bumpRevision: node.highestRevision(clusters, done.revision) + 1 - done.revision };
    },
  );
  const reportTo = target.path === "-" ? { ...context, out: context.err } : context;
  const { clusterId, index, keys } = fetched;
  if (argv.json) {
    sayJson(reportTo, { file: target.path, clusterId, index, ...markJson(fetched), keys, bumpRevision });
    return EXIT.done;
  }
  const name = context.commandName ?? "raftkv";
  const fileWord = target.path === "-" ? "FILE" : shellWord(file);
  say(reportTo, `fetched ${counted(keys, "key")} at ${reachedText(fetched, point)}`);
  say(reportTo, `To take keys out of it: ${name} export --snapshot ${fileWord} KEY`);
  say(
    reportTo,
    `To restore a stopped node: ${name} snapshot restore ${fileWord} --bump-revision ${bumpRevision} --mark-compacted --config SETTINGS`,
  );
  return EXIT.done;
}
