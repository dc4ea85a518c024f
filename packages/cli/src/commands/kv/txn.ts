import type { OperationResult, TxnResult } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { dataInput } from "../../connect/login.js";
import { withClient } from "../../connect/cluster-request.js";
import { findEndpoints } from "../../connect/endpoints.js";
import { keyValueJson, keyValueLine } from "../../input/key-value-text.js";
import type { Encodings, FoundKey } from "../../input/key-value-text.js";
import { say, sayJson } from "../../output/output.js";
import { kindOf } from "../../input/files/file-kinds.js";
import { suggested, withEndpoints } from "../../connect/suggestion.js";
import { deletedRange } from "../../input/key-arguments.js";
import { readText } from "../../input/files/standard-input.js";
import { parseTxnJson } from "../../txn/json-form.js";
import { txnOf } from "../../txn/plan.js";
import type { TxnPlan } from "../../txn/plan.js";
import { parseTxnText } from "../../txn/text-form.js";
import { clusterOptions } from "../../input/shared-options.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { YES, encodingOptions, refuseEmptyStart } from "./options.js";

const HINT =
  'enter compares such as version("k") = "0", an empty line, the operations on success such as put k v, ' +
  "an empty line, and the operations on failure; finish with Ctrl-D\n";

async function readPlan(context: Context, argv: ClusterOptions): Promise<TxnPlan> {
  const input = dataInput(argv, context);
  if ((input as { isTTY?: boolean }).isTTY === true) {
    // This call fails early if there is no cluster, before the user types the transaction.
    findEndpoints(argv.endpoints, context.env, context.cwd);
    context.err.write(HINT);
  }
  const text = await readText(input, "; \\xHH or base64 can express other bytes");
  if (text.trim() === "") throw usageError("standard input is empty: expected a transaction", "BAD_INPUT");
  const kind = kindOf(Buffer.from(text));
  if (kind !== null) throw usageError(`standard input is ${kind.says}`, "BAD_INPUT");
  try {
    return text.trimStart().startsWith("{") ? parseTxnJson(text) : parseTxnText(text);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw usageError(
      "standard input is nested too deeply, or has a quoted word that is too long",
      "BAD_INPUT",
    );
  }
}

function refuseWiping(plan: TxnPlan): void {
  for (const operation of [...plan.then, ...plan.else])
    if (operation.op === "txn") refuseWiping(operation.plan);
    else if (operation.op === "del") refuseEmptyStart(operation.keys, "delete");
}

type Result = OperationResult<Uint8Array>;

function resultJson(result: Result): unknown {
  switch (result.kind) {
    case "put":
      return { ...result, previous: result.previous === null ? null : keyValueJson(result.previous) };
    case "delete":
      return { ...result, previous: result.previous.map(keyValueJson) };
    case "get": {
      const { count, entries, kind, more } = result;
      return { kind, entries: entries.map(keyValueJson), more, count };
    }
    case "increment":
    case "append":
      return result;
    case "txn":
      return { ...result, results: result.results.map(resultJson) };
  }
}

function sayResult(context: Context, result: Result, encodings: Encodings): void {
  const printKeys = (kvs: readonly FoundKey[]): void => {
    for (const kv of kvs) context.out.write(keyValueLine(kv, encodings));
  };
  switch (result.kind) {
    case "put":
      say(context, "put: OK");
      if (result.previous !== null) printKeys([result.previous]);
      return;
    case "delete":
      say(context, `del: ${result.deleted}`);
      printKeys(result.previous);
      return;
    case "get":
      say(context, `get: ${result.count ?? result.entries.length}`);
      printKeys(result.entries);
      return;
    case "increment":
      say(context, `incr: ${result.value}`);
      return;
    case "append":
      say(context, `append: ${result.first} to ${result.next - 1}`);
      return;
    case "txn":
      say(context, `txn: ${verdict(result.succeeded)}`);
      for (const inner of result.results) sayResult(context, inner, encodings);
  }
}

function deletedRanges(
  plan: TxnPlan,
  { results, succeeded }: Pick<TxnResult<Uint8Array>, "results" | "succeeded">,
  encodings: Encodings,
): string[] {
  return (succeeded ? plan.then : plan.else).flatMap((operation, at) => {
    const result = results[at];
    if (operation.op === "txn" && result?.kind === "txn")
      return deletedRanges(operation.plan, result, encodings);
    if (operation.op !== "del" || operation.keys instanceof Uint8Array) return [];
    return result?.kind === "delete" && result.deleted > 0
      ? [deletedRange(operation.keys, encodings.keyEncoding)]
      : [];
  });
}

function verdict(succeeded: boolean): string {
  return succeeded ? "SUCCESS" : "FAILURE";
}

function report(context: Context, result: TxnResult<Uint8Array>, argv: ClusterOptions & Encodings): ExitCode {
  const { revision, succeeded, results } = result;
  if (argv.json) sayJson(context, { succeeded, revision, results: results.map(resultJson) });
  else {
    say(context, `${verdict(succeeded)}, revision ${revision}`);
    for (const each of results) sayResult(context, each, argv);
  }
  return succeeded ? EXIT.done : EXIT.negative;
}

export function txnCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "txn",
    "run an atomic transaction from standard input",
    (command) =>
      encodingOptions(clusterOptions(command))
        .option("yes", YES)
        .epilogue(
          "The input has etcdctl's format: the compares, an empty line, the operations to run if all compares " +
            "hold (SUCCESS, exit code 0), an empty line, and the operations to run otherwise (FAILURE, exit code 1). " +
            "It may also be JSON; see docs/cli.md. The encoding options apply only to the output.",
        )
        .example(
          `printf 'version("seat") = "0"\\n\\nput seat alice\\n\\nget seat\\n' | $0 kv txn`,
          "take the seat if it is free, or else show its holder",
        )
        .example(
          `echo '{"then":[{"op":"put","key":"a","value":"1"},{"op":"del","key":"b"}]}' | $0 kv txn --json`,
          "two changes at one revision",
        ),
    chosen.runs(async (context, argv) => {
      const plan = await readPlan(context, argv);
      if (!argv.yes) refuseWiping(plan);
      const result = await withClient(context, argv, async (client, timeoutMs) => {
        const { txn } = await txnOf(client, plan);
        return txn.commit({ timeoutMs });
      });
      const ranges = deletedRanges(plan, result, argv);
      if (ranges.length > 0)
        context.err.write(
          `${ranges.join("\n")}\nto undo the transaction: ${suggested(context, withEndpoints(context, argv), ["kv", "undo", String(result.revision)])}\n`,
        );
      return report(context, result, argv);
    }),
  );
}
