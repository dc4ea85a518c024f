import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import type { Change } from "../../config/plan.js";
import { Release } from "../../config/release.js";
import { holdsTypes } from "../../config/stored.js";
import { ownAuthor, withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { dataInput } from "../../connect/login.js";
import { suggested, withEndpoints } from "../../connect/suggestion.js";
import type { ExportEntry } from "../../export/export-reader.js";
import { formatOfName } from "../../formats/formats.js";
import { readEntries } from "../../formats/read-entries.js";
import { collecting } from "../../formats/types.js";
import type { Types } from "../../formats/types.js";
import { shownBytes } from "../../input/byte-text.js";
import { openInput } from "../../input/files/named-input.js";
import { wholeNumber } from "../../input/numbers.js";
import { clusterOptions, flagOption, requiredOperand, textOption } from "../../input/shared-options.js";
import { bytesFields, say, sayJson } from "../../output/output.js";
import { prefixArgument } from "./options.js";

const FORMATS = ["env", "json", "yaml", "properties"] as const;

interface ApplyArguments extends ClusterOptions {
  readonly file: string;
  readonly into: string;
  readonly format: (typeof FORMATS)[number] | undefined;
  readonly document: string | undefined;
  readonly prune: boolean;
  readonly maxDeletes: string | undefined;
  readonly dryRun: boolean;
  readonly inSteps: boolean;
  readonly hideValues: boolean;
  readonly showValues: boolean;
  readonly yes: boolean;
}

/** Returns the file's keys, and adds its members to `types`. */
async function readFile(
  context: Context,
  argv: ApplyArguments,
  prefix: string,
  types: Types,
): Promise<ExportEntry[]> {
  const document = argv.document === undefined ? null : wholeNumber("--document", argv.document, 1);
  const input = await openInput(context, argv.file, () => dataInput(argv, context));
  try {
    if (input.head.length === 0) throw usageError(`nothing was applied: ${input.name} is empty`, "BAD_INPUT");
    const format = argv.format ?? formatOfName(input.name);
    if (format === null)
      throw usageError(`the format of ${input.name} is unknown: give --format ${FORMATS.join("|")}`);
    if (document !== null && (format === "env" || format === "json"))
      throw usageError(`--document needs YAML or properties, but ${input.name} is read as ${format}`);
    const onMember = collecting(types, prefix);
    return await readEntries(context, input, { format, into: Buffer.from(prefix), document, onMember });
  } finally {
    input.close();
  }
}

function undoLine(
  context: Context,
  argv: ApplyArguments,
  prefix: string,
  revisions: readonly number[],
): string | null {
  const first = revisions[0];
  const last = revisions.at(-1);
  if (first === undefined) return null;
  if (first === last) return suggested(context, argv, ["kv", "undo", `${first}`]);
  const period = ["--from-revision", `${first}`, "--to-revision", `${last}`];

  return suggested(
    context,
    argv,
    ["kv", "revert", "--prefix", ...period, "--by", ownAuthor(context)],
    [prefix],
  );
}

const kindOf = ({ previous, value }: Change) =>
  value === null ? "deleted" : previous === null ? "added" : "changed";

function diffLine(change: Change, hidesValues: boolean): string {
  const { key, previous, value } = change;
  const sign = { added: "+", changed: "~", deleted: "-" }[kindOf(change)];
  const values = [previous, value].flatMap((bytes) => (bytes === null ? [] : [shownBytes(bytes, "raw")]));
  const isOnlyTtl = previous !== null && value !== null && Buffer.compare(previous, value) === 0;
  const details = isOnlyTtl ? " no longer expires" : hidesValues ? "" : `: ${values.join(" -> ")}`;
  return `${sign} ${shownBytes(key, "raw")}${details}`;
}

function diffJson(change: Change, hidesValues: boolean): object {
  const { key, previous, value } = change;
  return {
    kind: kindOf(change),
    ...bytesFields("key", key),
    ...(!hidesValues && previous !== null && bytesFields("previous", previous)),
    ...(!hidesValues && value !== null && bytesFields("value", value)),
  };
}

function summaryOf(changes: readonly Change[], revisions: readonly number[]): string {
  if (changes.length === 0) return "nothing to change";
  const counts = ["added", "changed", "deleted"].map(
    (kind) => `${changes.filter((change) => kindOf(change) === kind).length} ${kind}`,
  );
  const where =
    revisions.length === 1 ? `revision ${revisions[0]}` : `revisions ${revisions[0]} to ${revisions.at(-1)}`;
  return `${counts.join(", ")}; ${revisions.length === 0 ? "nothing was written" : where}`;
}

async function apply(context: Context, argv: ApplyArguments): Promise<ExitCode> {
  const prefix = prefixArgument("--into", argv.into);
  const deletesMax =
    argv.maxDeletes === undefined ? Infinity : wholeNumber("--max-deletes", argv.maxDeletes, 0);
  const types: Types = new Map();
  const entries = await readFile(context, argv, prefix, types);
  const release = new Release(entries, Buffer.from(prefix), { ...argv, deletesMax, types });
  const { revisions } = release;
  try {
    await withClient(context, argv, (client) => release.write(client));
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const undo = undoLine(context, withEndpoints(context, argv), prefix, revisions);
    if (undo !== null)
      error.message += `; some steps were written: run the command again, or undo them with \`${undo}\``;
    else if (error.code === "OUTCOME_UNKNOWN")
      error.message +=
        "; either the whole file was applied or nothing: run the command again, and `kv history` shows the revision";
    throw error;
  }
  // The keys of the types are listed only if nothing else explains the new revision.
  const ofSettings = release.changes.filter((change) => !holdsTypes(change));
  const changes = ofSettings.length > 0 ? ofSettings : release.changes;
  const undo = undoLine(context, withEndpoints(context, argv), prefix, revisions);
  // Settings hold passwords, and a pipe usually leads to a log.
  const hidesValues = argv.hideValues || !(argv.showValues || context.out.isTTY === true);
  if (argv.json) {
    const diff = changes.map((change) => diffJson(change, hidesValues));
    sayJson(context, { changes: diff, revision: revisions.at(-1) ?? null, undo });
    return EXIT.done;
  }
  const diff = changes.map((change) => diffLine(change, hidesValues));
  say(context, [...diff, summaryOf(changes, revisions)].join("\n"));
  if (undo !== null) say(context, `to undo this: ${undo}`);
  return EXIT.done;
}

export function applyCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "apply <file>",
    "write a file's differences in one transaction",
    (command) =>
      clusterOptions(command, "the time limit for connecting, and for each request")
        .positional("file", requiredOperand("the settings; - for standard input"))
        .option("into", { ...textOption("the prefix of the settings, such as shop/"), demandOption: true })
        .option("format", { ...textOption("the format of FILE", "by its name"), choices: FORMATS })
        .option("document", textOption("read this one of the file's documents, counted from 1"))
        .option("prune", flagOption("delete the settings that the file lacks"))
        .option("max-deletes", textOption("refuse a release that deletes more settings than this"))
        .option("dry-run", flagOption("print the differences, and write nothing"))
        .option("hide-values", flagOption("print only the keys that differ, also on a terminal"))
        .option("show-values", flagOption("print the old and new values, also into a pipe or a file"))
        .option("yes", flagOption("allow large deletions"))
        .option("in-steps", flagOption("use several transactions if one is too small"))
        .epilogue(
          "An unchanged file writes nothing. --prune leaves streams, queues and keys that expire alone. The last line " +
            "is the command that takes the release back.",
        )
        .example("$0 config apply shop.env --into shop/ --prune", "DB_HOST becomes shop/DB_HOST")
        .example("$0 config apply values.yaml --into shop/ --dry-run", "show what would change"),
    chosen.runs(apply),
  );
}
