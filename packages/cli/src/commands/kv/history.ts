// `raftkv kv history` lists who has changed keys, and when. Other commands share its texts for authors and changes.
import type { Author, Client, HistoryEntry, HistoryResult } from "@raftkv/client";
import { QUEUES_PREFIX } from "@raftkv/client/internal/names";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { readPointOf, readPointOptions, revisionOf } from "../../connect/read-point.js";
import type { ReadPointArguments } from "../../connect/read-point.js";
import { suggested } from "../../connect/suggestion.js";
import type { Encodings } from "../../input/key-value-text.js";
import { argumentBytes, shownBytes, textArgument } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import type { OptionalKeyArguments } from "../../input/key-arguments.js";
import { parsePastTimestamp, shownTimestamp } from "../../input/timestamp.js";
import { wholeNumber } from "../../input/numbers.js";
import { flagOption, textOption } from "../../input/shared-options.js";
import { bytesFields, printNote, sayJson, sayTable } from "../../output/output.js";
import { rangeOptions } from "./options.js";
import { lineOnKeys } from "./undelete-line.js";
import { KEY_OR_ALL, rangeOrAll } from "../../input/key-arguments.js";

interface HistoryArguments extends ClusterOptions, OptionalKeyArguments, Encodings, ReadPointArguments {
  readonly since: string | undefined;
  readonly limit: string | undefined;
  readonly deleted: boolean;
  readonly by: string | undefined;
  readonly all: boolean;
}

type Entry = HistoryEntry<Uint8Array>;
type Page = HistoryResult<Uint8Array>;

const INCOMPLETE_NOTE = "older changes were compacted, or have no time";
const FOLDED_NOTE = "the keys of queues and locks are left out; --all lists them";
const DEFAULT_LIMIT = 30;
const LIMIT_MAX = 1_000;
const KEYS_NAMED = 3;
const SHOWN_CHARACTERS = 60;
const AUTHOR_LABELS = {
  expiry: "(expiry)",
  leaseExpiry: "(lease expiry)",
  streamUpkeep: "(stream trim)",
  hidden: "(another user)",
};

export function authorText(author: Author | null): string | null {
  if (author === null) return null;
  if (author.kind !== "client") return AUTHOR_LABELS[author.kind];
  const client = [author.client, author.address].filter(Boolean).join(", ") || "unknown client";
  return author.user === null ? client : `${author.user} (${client})`;
}

export function shortened(bytes: Uint8Array, encoding: Encoding): string {
  // The first cut only spares splitting a huge value into characters.
  const characters = Array.from(shownBytes(bytes, encoding).slice(0, 4 * SHOWN_CHARACTERS));
  return characters.slice(0, SHOWN_CHARACTERS).join("") + (characters.length > SHOWN_CHARACTERS ? "…" : "");
}

/** Names the first of `count` keys. */
export function someKeys(
  keys: readonly Uint8Array[],
  count: number,
  encoding: Encoding,
  namedMax = KEYS_NAMED,
): string {
  const named = keys.slice(0, namedMax).map((key) => shortened(key, encoding));
  return [...named, ...(count > named.length ? ["…"] : [])].join(", ");
}

export function changeText(
  { deletes, keys, puts }: Pick<Entry, "deletes" | "keys" | "puts">,
  encoding: Encoding,
): string {
  const named = someKeys(keys, puts + deletes, encoding);
  if (puts + deletes === 1) return `${puts === 1 ? "put" : "deleted"} ${named}`;
  const parts = [
    puts > 0 && `put ${counted(puts, "key")}`,
    deletes > 0 && `deleted ${counted(deletes, "key")}`,
  ];
  return `${parts.filter(Boolean).join(", ")}: ${named}`;
}

/** A key's oldest version may be from below the compaction floor, and is then read at the floor. */
async function versionText(
  client: Client,
  key: Uint8Array,
  { deletes, revision }: Entry,
  encoding: Encoding,
): Promise<string> {
  if (deletes > 0) return "deleted";
  const keyValue = await client.get(key, { revision }).catch((error: unknown) => {
    const { code, floor } = error as { code?: unknown; floor: number };
    if (code === "COMPACTED") return client.get(key, { revision: floor });
    throw error;
  });
  return keyValue?.modRevision === revision ? `put ${shortened(keyValue.value, encoding)}` : "put";
}

async function history(context: Context, argv: HistoryArguments): Promise<ExitCode> {
  const keys = rangeOrAll(argv);
  const isSingleKey = argv.key !== undefined && !argv.prefix && !argv.fromKey && argv.end === undefined;
  const onlyKey = isSingleKey ? argumentBytes("KEY", argv.key, argv.keyEncoding) : null;
  const point = readPointOf(argv);
  const filter = filterOf(argv);
  if (filter.since !== undefined) printNote(context, `since ${shownTimestamp(filter.since)}`);

  const { changes, page } = await withClient(context, argv, async (client) => {
    const toRevision = await revisionOf(context, client, point);
    const read = (folding: { fold: boolean }): Promise<Page> =>
      client.history<Uint8Array>(keys, { ...filter, toRevision, ...folding });
    let found = await read({ fold: !argv.json && !argv.all && !isSingleKey });
    // Folding hides the internal keys of queues and locks. If KEY selects only such keys, the user wants to see them.
    if (isAllFolded(found) && argv.key) {
      const unfoldedPage = await read({ fold: false });
      // A queue's keys are still left out unless KEY itself mentions "queues".
      const hasJobs = unfoldedPage.entries.some((entry) => Buffer.concat(entry.keys).includes(QUEUES_PREFIX));
      if (!hasJobs || argv.key.includes("queues")) found = unfoldedPage;
    }
    return { page: found, changes: argv.json ? [] : await changeCells(client, argv, found, onlyKey) };
  });

  if (isAllFolded(page)) {
    printNote(context, FOLDED_NOTE);
    return EXIT.done;
  }
  if (page.entries.length === 0) {
    const hints = [
      ...(isSingleKey ? ["--prefix lists the keys that start with KEY"] : []),
      ...(argv.by === undefined ? [] : ["without --by, the history shows the authors that you may see"]),
      ...(page.isComplete ? [] : [INCOMPLETE_NOTE]),
    ];
    throw new CliError("KEY_NOT_FOUND", EXIT.negative, ["no changes found", ...hints].join("; "));
  }
  if (argv.json) sayJson(context, jsonOf(page));
  else await sayPage(context, argv, page, changes);
  return EXIT.done;
}

function filterOf(argv: HistoryArguments): { since?: Date; by?: string; limit: number; deleted: boolean } {
  const limit = argv.limit === undefined ? DEFAULT_LIMIT : wholeNumber("--limit", argv.limit, 1);
  if (limit > LIMIT_MAX)
    throw usageError(`--limit is at most ${LIMIT_MAX}; --revision continues with older changes`);
  return {
    ...(argv.since !== undefined && { since: parsePastTimestamp("--since", argv.since) }),
    ...(argv.by !== undefined && { by: textArgument("--by", argv.by) }),
    limit,
    deleted: argv.deleted,
  };
}

function isAllFolded({ entries, hasFolded }: Page): boolean {
  return hasFolded === true && entries.length === 0;
}

/** Describes each entry: by the value if the history is that of one key, and otherwise by the keys. */
async function changeCells(
  client: Client,
  argv: HistoryArguments,
  { entries }: Page,
  onlyKey: Uint8Array | null,
): Promise<string[]> {
  if (onlyKey === null) return entries.map((entry) => changeText(entry, argv.keyEncoding));
  const cells: string[] = [];
  for (const entry of entries) cells.push(await versionText(client, onlyKey, entry, argv.valueEncoding));
  return cells;
}

function jsonOf({ entries, isComplete, more }: Page): object {
  const jsonEntries = entries.map((entry) => ({
    ...entry,
    keys: entry.keys.map((key) => bytesFields("key", key)),
  }));
  return { entries: jsonEntries, more, isComplete };
}

async function sayPage(
  context: Context,
  argv: HistoryArguments,
  { entries, hasFolded, isComplete, more }: Page,
  changes: readonly string[],
): Promise<void> {
  const rows = entries.map(({ author, isTimeApproximate, revision, time }, at) => [
    revision,
    time === null ? null : `${isTimeApproximate ? "about " : ""}${shownTimestamp(time)}`,
    authorText(author),
    changes[at],
  ]);
  await sayTable(context, ["revision", "time", "author", "change"], rows);
  const olderHint = `for older changes, add --revision ${(entries.at(-1)?.revision ?? 0) - 1}`;
  if (more) printNote(context, argv.deleted ? olderHint : `${olderHint}; for deletions only, add --deleted`);
  else if (!isComplete) printNote(context, INCOMPLETE_NOTE);
  if (hasFolded) printNote(context, FOLDED_NOTE);
  for (const line of undoSuggestions(context, argv)) printNote(context, line);
}

/** Returns the undo commands to suggest. They name the listed keys, because a revision may also hold others' writes. */
function undoSuggestions(context: Context, argv: HistoryArguments): string[] {
  const keys = { ...argv, key: argv.key ?? "PREFIX", prefix: argv.prefix || argv.key === undefined };
  const undoOneLine =
    argv.key === undefined
      ? suggested(context, argv, ["kv", "undo", "REVISION"])
      : lineOnKeys(context, keys, "undo REVISION", []);
  const undoManyLine = lineOnKeys(context, keys, argv.deleted ? "undelete" : "revert", [
    "--since",
    "TIME",
    "--by",
    "AUTHOR",
  ]);
  return [`to revert a revision: ${undoOneLine}`, `to revert many: ${undoManyLine}`];
}

export function historyCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "history [key] [end]",
    "show who changed keys, and when",
    (command) =>
      readPointOptions(rangeOptions(command, "the time limit for each page"), "list the changes up to")
        .positional("key", KEY_OR_ALL)
        .option("since", textOption("list the changes after this time: 2h, 09:41"))
        .option("deleted", flagOption("list only the deletions of keys that are still deleted"))
        .option("by", textOption("list only the changes by this user, client name or address"))
        .option("all", flagOption("list the keys of queues and locks too, as --json does"))
        .option("limit", textOption("the maximum number of revisions", String(DEFAULT_LIMIT)))
        .example("$0 kv history orders/17", "the versions of one key, across deletions")
        .example("$0 kv history orders/ --prefix --deleted", "who deleted the missing orders")
        .example("$0 kv history --since 10m", "the changes of the last ten minutes"),
    chosen.runs(history),
  );
}
