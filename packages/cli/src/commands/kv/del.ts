import type { DeleteResult, Range } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { ownAuthor, withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { suggested, withEndpoints } from "../../connect/suggestion.js";
import { deletedRange, keysOf } from "../../input/key-arguments.js";
import type { KeyArguments } from "../../input/key-arguments.js";
import type { Encoding } from "../../input/byte-text.js";
import { keyValueJson, keyValueLine } from "../../input/key-value-text.js";
import { say, sayJson } from "../../output/output.js";
import { flagOption } from "../../input/shared-options.js";
import { spanOf } from "../../export/chunks.js";
import { deleteInSteps } from "./delete-in-steps.js";
import type { Deleted } from "./delete-in-steps.js";
import { keyNotFound } from "./get.js";
import { RANGE, YES, rangeOptions, refuseEmptyStart, refuseTwoKeys } from "./options.js";
import { lineOnKeys, undeleteLine } from "./undelete-line.js";

interface DelArguments extends ClusterOptions, KeyArguments {
  readonly prev: boolean;
  readonly inSteps: boolean;
  readonly yes: boolean;
  readonly valueEncoding: Encoding;
}

async function remove(
  context: Context,
  argv: DelArguments,
  keys: Uint8Array | Range<Uint8Array>,
): Promise<DeleteResult<Uint8Array> & Pick<Deleted, "times">> {
  if (argv.inSteps) {
    if (keys instanceof Uint8Array)
      throw usageError("--in-steps needs a range: add --prefix, --from-key or END --range");
    if (argv.prev) throw usageError("--in-steps and --prev cannot be used together: `export` the keys first");
    return deleteInSteps(context, argv, spanOf(keys));
  }
  try {
    return await withClient(context, argv, (client, timeoutMs) =>
      client.delete(keys, { previous: argv.prev, timeoutMs }),
    );
  } catch (error) {
    const { WORDING } = await import("@raftkv/client/internal");
    if (!(error instanceof CliError) || !error.message.includes(WORDING.rangeDeleteLimit)) throw error;
    const advice = "nothing was deleted; add --in-steps to delete any number of keys, in several revisions";
    throw new CliError(error.code, error.exitCode, `${error.message}; ${advice}`);
  }
}

async function del(context: Context, argv: DelArguments): Promise<ExitCode> {
  refuseTwoKeys(argv);
  const keys = keysOf(argv);
  if (!argv.yes) refuseEmptyStart(keys, "delete");
  const { revision, deleted, previous = [], times } = await remove(context, argv, keys);
  if (deleted === 0) throw keyNotFound();
  if (argv.json) {
    const facts = { revision, deleted };
    sayJson(context, argv.prev ? { ...facts, previous: previous.map(keyValueJson) } : facts);
  } else {
    say(context, `${keys instanceof Uint8Array ? "deleted" : `deleted ${deleted}`}, revision ${revision}`);
    for (const kv of previous) context.out.write(keyValueLine(kv, argv));
  }
  if (!(keys instanceof Uint8Array))
    context.err.write(
      `${deletedRange(keys, argv.keyEncoding)}\nto undo this: ${undoOf(context, withEndpoints(context, argv), revision, times)}\n`,
    );
  return EXIT.done;
}

/** Returns the undo command. A deletion in steps has several revisions, so it is selected by keys, author and time. */
function undoOf(context: Context, argv: DelArguments, revision: number, times: Deleted["times"]): string {
  if (!argv.inSteps) return suggested(context, argv, ["kv", "undo", String(revision)]);
  return times === undefined
    ? `\`kv undo\` each revision that this lists: ${lineOnKeys(context, argv, "history", ["--deleted"])}`
    : undeleteLine(context, argv, { ...times, by: ownAuthor(context) });
}

export function delCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "del <key> [end]",
    "delete a key, or a range of keys at one revision",
    (command) =>
      rangeOptions(command)
        .option("range", RANGE)
        .option("prev", flagOption("also print the deleted keys and values"))
        .option(
          "in-steps",
          flagOption("delete a range of any size, not atomically; --timeout is for each step"),
        )
        .option("yes", YES)
        .example("$0 kv del greeting", "exits with 1 if the key does not exist")
        .example("$0 kv del user/ --prefix", "all keys that start with `user/`")
        .example("$0 kv del log/ --prefix --in-steps", "millions of keys; run it again if it is interrupted")
        .example("$0 kv del a c --range", "all keys from `a` up to, but excluding, `c`"),
    chosen.runs(del),
  );
}
