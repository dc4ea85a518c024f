import type { SnapshotFileError, SnapshotInspection } from "@raftkv/node";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { withSnapshotFile } from "../../input/files/snapshot-file.js";
import { say, sayJson } from "../../output/output.js";
import { bytesProgress } from "../../output/progress-lines.js";

/** Gives a SNAPSHOT_DAMAGED error exit code 1 (a negative answer) and adds its details for `--json`. */
export function asDamageError(error: unknown): Error {
  const { code, message, offset, chunk, expected, found } = error as Partial<SnapshotFileError>;
  if (code !== "SNAPSHOT_DAMAGED" || message === undefined) return error as Error;
  return new CliError(code, EXIT.negative, message, {
    offset: offset ?? null,
    chunk: chunk ?? null,
    expected: expected ?? null,
    found: found ?? null,
  });
}

export async function inspect(
  context: Context,
  argv: { readonly file: string; readonly json: boolean },
): Promise<ExitCode> {
  const { file, ...inspection } = await withSnapshotFile(context, argv.file, async (path, isCopy) => {
    const { inspectSnapshot } = await import("@raftkv/node");
    const progress = bytesProgress(context, "reading");
    try {
      const found = await inspectSnapshot(path, (bytes, total) => progress.at(bytes, total));
      return { file: isCopy ? argv.file : path, ...found };
    } catch (error) {
      throw asDamageError(error);
    } finally {
      progress.end();
    }
  });
  if (inspection.keys === 0) context.err.write("warning: the snapshot holds no keys\n");
  if (argv.json) sayJson(context, { file, ...inspection });
  else for (const [name, value] of lines(inspection)) say(context, `${name.padEnd(WIDTH)}${value}`);
  return EXIT.done;
}

const WIDTH = 14;

function lines(found: SnapshotInspection): readonly (readonly [string, string | number])[] {
  const state = Object.entries(found.state).map(([name, bytes]) => `${name} ${bytes}`);
  return [
    ["sound", `${found.bytes} bytes, ${found.chunks} chunks`],
    ["format", found.format],
    ["cluster", found.clusterId],
    ["saved from", `${found.node}, raftkv ${found.version}, ${found.savedAt}`],
    ["index", found.index],
    ["term", found.term],
    ["revision", found.revision],
    ["floor", found.floor],
    ["keys", found.keys],
    ["key bytes", `${found.keyValueBytes}, values included`],
    ["versions", found.changes],
    ["with a lease", found.attached],
    ["state bytes", state.join(", ")],
    ["hash", found.hash],
    ["state hash", found.stateHash],
    ["digest", found.digest],
  ];
}
