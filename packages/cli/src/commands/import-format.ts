import type { Client } from "@raftkv/client";
import type { Context } from "@raftkv/base/command";
import { counted, usageError } from "@raftkv/base/command";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import type { ExportEntry } from "../export/export-reader.js";
import { KeyBatches } from "../export/key-batches.js";
import type { KeyChange } from "../export/key-batches.js";
import { changeOf, ifAbsent, inUnusedBranch } from "../export/key-changes.js";
import { entryLine } from "../export/export-format.js";
import { quoted } from "../export/naming.js";
import { operationsLimit } from "../export/operations-limit.js";
import { bytesOf } from "../input/parsing/arguments.js";
import { withSlash } from "../input/key-arguments.js";
import type { NamedInput } from "../input/files/named-input.js";
import { say, sayChunk, sayJson } from "../output/output.js";
import { ProgressBar, keysBar } from "../output/progress-bar.js";
import type { Format } from "../formats/formats.js";
import { readEntries } from "../formats/read-entries.js";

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
  const entries = await readEntries(context, input, { format: argv.format as Format, into, document: null });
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
  await withClient(context, argv, (client) =>
    sendChecked(context, client, entries, { toChange: change, keysMax }),
  );
  if (sparedKeys > 0) context.err.write(`left ${counted(sparedKeys, "existing key")} alone\n`);
  if (argv.json) sayJson(context, { keys: entries.length - sparedKeys });
  else say(context, `imported ${summary(entries.length - sparedKeys)}`);
}

/** Sends one change for each entry, after a trial in which the cluster checks its limits and the user's roles. */
async function sendChecked(
  context: Context,
  client: Client,
  entries: readonly ExportEntry[],
  how: { toChange: (entry: ExportEntry) => KeyChange; keysMax: number },
): Promise<void> {
  const { toChange } = how;
  const keysMax = Math.min(how.keysMax, await operationsLimit(client));
  // Of the values, only the largest is sent in the trial.
  const largest = entries.reduce((one, other) => (other.value.length > one.value.length ? other : one));
  const trial = (entry: ExportEntry): KeyChange =>
    inUnusedBranch(toChange(entry === largest ? entry : { ...entry, value: NO_VALUE }));
  for (const [doing, changeOfPass] of [
    ["checking", trial],
    ["importing", toChange],
  ] as const) {
    const progress = new ProgressBar(context.err, keysBar(doing));
    const batches = new KeyBatches(client, { pipelineSize: 4, keysMax });
    try {
      for (const [at, entry] of entries.entries()) {
        await batches.add(changeOfPass(entry));
        progress.at(at + 1, entries.length);
      }
      await batches.flush();
    } finally {
      progress.end();
    }
  }
}

function prefixOf(into: string | undefined): Buffer {
  // An unset variable must not scatter the keys over the top level.
  if (into === "") throw usageError("--into is empty: leave it out to import the keys as they are");
  return bytesOf(withSlash(into ?? ""));
}
