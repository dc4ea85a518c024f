import { readdirSync } from "node:fs";
import { join } from "node:path";
import { formatSize } from "@raftkv/base";
import type { InspectedRecord, Inspection } from "@raftkv/node";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { directoryArgument } from "../input/directory-argument.js";
import { ProgressBar } from "../output/progress-bar.js";
import { say, sayChunk, sayJson } from "../output/output.js";
import { jsonOption, requiredOperand, textOption } from "../input/shared-options.js";
import { wholeNumber } from "../input/numbers.js";

/** The errors that mean a damaged or externally modified log. They exit with code 1, a negative answer. */
const DAMAGE_CODES = new Set(["WAL_CORRUPT", "WAL_EPOCH"]);
const SEGMENT_FILE = /^\d{16}\.wal$/;

/** A smaller log takes less than about a second to read and needs no progress bar. */
const PROGRESS_FROM_BYTES = 256 * 1024 * 1024;

const COLUMNS = [
  ["file", 20],
  ["offset", 10],
  ["length", 8],
  ["position", 9],
  ["group", 5],
  ["index", 9],
  ["term", 6],
  ["type", 13],
  ["checksum", 10],
] as const;

/** Returns `DIR/wal` or `DIR`, whichever contains log segments. @throws {CliError} NO_LOG. */
function logDirectory(context: Context, dir: string): string {
  const directory = directoryArgument(context, "DIR", dir);
  for (const candidate of [join(directory, "wal"), directory]) {
    let names: string[] = [];
    try {
      names = readdirSync(candidate);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOENT" && code !== "ENOTDIR") throw error;
    }
    if (names.some((name) => SEGMENT_FILE.test(name))) return candidate;
  }
  throw usageError(
    `${dir} holds no log: give a node's data directory, or its wal, with files like 0000000000000001.wal`,
    "NO_LOG",
  );
}

interface Reading {
  readonly dir: string;
  readonly from?: number;
  readonly onRecords?: (records: readonly InspectedRecord[]) => Promise<void> | void;
}

/** Reads the whole log. @throws {CliError} for any damage that would also stop a node from opening the log. */
async function read(context: Context, { dir, from, onRecords }: Reading): Promise<Inspection> {
  const { inspectLog } = await import("@raftkv/node");
  // The progress bar is disabled when a dump goes to the terminal.
  const progress = new ProgressBar(
    onRecords === undefined || context.out.isTTY !== true ? context.err : null,
    {
      shownFrom: PROGRESS_FROM_BYTES,
      format: (total) => `reading {bar} {percentage}% of ${formatSize(total)}`,
    },
  );
  try {
    return await inspectLog({
      dir: logDirectory(context, dir),
      ...(from === undefined ? {} : { from }),
      ...(onRecords === undefined ? {} : { onRecords }),
      onProgress: (bytes, total) => progress.at(bytes, total),
    });
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    if (!(error instanceof Error) || typeof code !== "string" || !DAMAGE_CODES.has(code)) throw error;
    throw new CliError(code, EXIT.negative, error.message);
  } finally {
    progress.end();
  }
}

function verdict(inspection: Inspection): string[] {
  const { bytes, batches, entries, groups, lastPosition, segments, tornTail } = inspection;
  const lines = [
    `clean: ${counted(segments, "segment")}, ${bytes} bytes, ${counted(batches, "batch", "batches")}, ` +
      `${counted(entries, "entry", "entries")}, last position ${lastPosition}`,
  ];
  for (const { baseIndex, group, lastIndex, term } of groups) {
    lines.push(`group ${group}: entries ${baseIndex + 1} to ${lastIndex}, term ${term}`);
  }
  if (tornTail === null) return lines;
  const { expected, file, found, offset } = tornTail;
  lines.push(
    `torn tail: ${file} at byte ${offset}, expected ${expected}, found ${found}. Nothing in it was acknowledged; ` +
      "a node truncates it on startup, and a running node may still be writing it",
  );
  return lines;
}

function hex(value: number): string {
  return `0x${value.toString(16).padStart(8, "0")}`;
}

function recordLine(record: InspectedRecord): string {
  const { checksum, file, group, index, length, offset, position, term, type } = record;
  const name = file.slice(file.lastIndexOf("/") + 1);
  const cells = [name, offset, length, position, group, index, term, type, hex(checksum)];
  return row(cells.map((cell) => String(cell ?? "-")));
}

function row(cells: readonly string[]): string {
  return COLUMNS.map(([, width], at) => (cells[at] ?? "").padEnd(width))
    .join("  ")
    .trimEnd();
}

async function dump(context: Context, dir: string, from: number, json: boolean): Promise<ExitCode> {
  let pendingHeader = json ? "" : `${row(COLUMNS.map(([name]) => name.toUpperCase()))}\n`;
  const inspection = await read(context, {
    dir,
    from,
    onRecords: async (records) => {
      const lines = records.map((record) =>
        json ? JSON.stringify({ ...record, checksum: hex(record.checksum) }) : recordLine(record),
      );
      await sayChunk(context, `${pendingHeader}${lines.join("\n")}\n`);
      pendingHeader = "";
    },
  });
  if (inspection.tornTail !== null) context.err.write(`${verdict(inspection).at(-1)}\n`);
  return EXIT.done;
}

const dirOption = requiredOperand("a node's data directory, or its wal directory");
const READ_ONLY_NOTE =
  "It only reads and takes no lock, so it can run while the node does, and shows the log as of one moment.";

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage(`$0 wal <command>\n\nInspects a node's write-ahead log on this machine. ${READ_ONLY_NOTE}`)
    .command(
      "verify <dir>",
      "verify all checksums of a log",
      (command) =>
        command
          .positional("dir", dirOption)
          .option("json", jsonOption)
          .epilogue(
            `${READ_ONLY_NOTE} Exits with 0 if the log is intact or has only a torn tail. If it is damaged, prints the file and offset and exits with 1.`,
          )
          .example("$0 wal verify .raftkv/n1", "the log of node n1"),
      chosen.runs(async (context, argv) => {
        const inspection = await read(context, { dir: argv.dir });
        if (argv.json) sayJson(context, inspection);
        else for (const text of verdict(inspection)) say(context, text);
        return EXIT.done;
      }),
    )
    .command(
      "dump <dir>",
      "list every record of a log",
      (command) =>
        command
          .positional("dir", dirOption)
          .option("from", textOption("the first position to show (the whole log is still read)"))
          .option("json", {
            ...jsonOption,
            describe: "print records and errors as JSON, one object per line",
          })
          .epilogue(READ_ONLY_NOTE)
          .example(
            "$0 wal dump .raftkv/n1 --from 1000",
            "one line per record: file, offset, length, position, …",
          )
          .example("$0 wal dump .raftkv/n1/wal --json", "the same as JSON"),
      chosen.runs((context, argv) =>
        dump(context, argv.dir, argv.from === undefined ? 0 : wholeNumber("--from", argv.from, 1), argv.json),
      ),
    );
}
