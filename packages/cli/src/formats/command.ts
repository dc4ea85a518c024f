import type { Client } from "@raftkv/client";
import { toOperation, txn } from "@raftkv/client/internal";
import type { Context } from "../base/context.js";
import { usageError } from "../base/errors.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import type { ExportEntry } from "../export/export-reader.js";
import { KeyBatches } from "../export/key-batches.js";
import type { KeyChange } from "../export/key-batches.js";
import { changeOf, ifAbsent } from "../export/key-changes.js";
import { entryLine } from "../export/export-format.js";
import { quoted } from "../export/naming.js";
import { bytesOf } from "../input/arguments.js";
import type { NamedInput } from "../input/named-input.js";
import { counted } from "../input/numbers.js";
import { say, sayChunk, sayJson } from "../output/output.js";
import { ProgressBar } from "../output/progress-bar.js";
import type { Format } from "./formats.js";
import { readEntries } from "./read-entries.js";

const WARNINGS_MAX = 20;
const NO_VALUE = Buffer.alloc(0);

export interface FormatArguments extends ClusterOptions {
  readonly format: Format | undefined;
  readonly into: string | undefined;
  readonly dryRun: boolean;
  readonly ifAbsent: boolean;
}

/** Runs `import --format`. */
export async function importFormat(
  context: Context,
  argv: FormatArguments,
  input: NamedInput,
  keysMax: number,
): Promise<void> {
  const into = prefixOf(argv.into);
  let warnings = 0;
  const entries = await readEntries(input, argv.format as Format, into, (text) => {
    if ((warnings += 1) <= WARNINGS_MAX) context.err.write(`warning: ${text}\n`);
  });
  if (warnings > WARNINGS_MAX)
    context.err.write(`warning: ${warnings - WARNINGS_MAX} more like these are not shown\n`);
  const summary = (keys: number): string =>
    counted(keys, "key") + (into.length === 0 ? "" : ` under ${quoted(into)}`);
  if (argv.dryRun) {
    for (const { key, ttlMs, value } of entries)
      await sayChunk(context, entryLine({ key, value, lease: 0 }, ttlMs));
    context.err.write(`the file gives ${summary(entries.length)}; nothing was written\n`);
    return;
  }
  let sparedKeys = 0;
  // `ifAbsent` takes the keys that must be missing, and the entries to write in that case.
  const change = (entry: ExportEntry): KeyChange =>
    argv.ifAbsent
      ? { ...ifAbsent([entry.key], [entry]), onSkipped: () => (sparedKeys += 1) }
      : changeOf(entry);
  // A trial pass makes the cluster check its limits and the user's permissions before any key is written. Of the
  // values, only the largest is sent in that pass.
  const largest = entries.reduce((one, other) => (other.value.length > one.value.length ? other : one));
  const trial = (entry: ExportEntry): KeyChange =>
    inUnusedBranch(change(entry === largest ? entry : { ...entry, value: NO_VALUE }));
  await withClient(context, argv, async (client) => {
    await sendAll(context, client, entries, { doing: "checking", toChange: trial, keysMax });
    await sendAll(context, client, entries, { doing: "importing", toChange: change, keysMax });
  });
  if (sparedKeys > 0) context.err.write(`left ${counted(sparedKeys, "existing key")} alone\n`);
  if (argv.json) sayJson(context, { keys: entries.length - sparedKeys });
  else say(context, `imported ${summary(entries.length - sparedKeys)}`);
}

/**
 * Wraps a change in the `else` branch of a transaction without compares, where the cluster checks it but never runs it.
 * A change's `weight` counts its operations and compares, so the wrapping transaction adds one.
 */
function inUnusedBranch({ operation, weight = 1, ...rest }: KeyChange): KeyChange {
  return { ...rest, operation: toOperation(txn().else(operation)), weight: weight + 1 };
}

/** Sends one change for each entry, and shows the progress. */
async function sendAll(
  context: Context,
  client: Client,
  entries: readonly ExportEntry[],
  pass: { doing: string; toChange: (entry: ExportEntry) => KeyChange; keysMax: number },
): Promise<void> {
  const { doing, keysMax, toChange } = pass;
  const format = (total: number): string => `${doing} {bar} {percentage}% of ${total} keys`;
  const progress = new ProgressBar(context.err, { shownFrom: 10_000, format });
  const batches = new KeyBatches(client, { pipelineSize: 4, keysMax });
  try {
    for (const [at, entry] of entries.entries()) {
      await batches.add(toChange(entry));
      progress.at(at + 1, entries.length);
    }
    await batches.flush();
  } finally {
    progress.end();
  }
}

function prefixOf(into: string | undefined): Buffer {
  // An unset variable must not scatter the keys over the top level.
  if (into === "") throw usageError("--into is empty: leave it out to import the keys as they are");
  // A prefix that ends in a letter or digit gets a slash.
  return bytesOf((into ?? "").replace(/[\p{L}\p{N}]$/u, "$&/"));
}
