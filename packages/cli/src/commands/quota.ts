import type { Quota, QuotaLimits, QuotaTarget } from "@raftkv/client";
import { QUOTA_LIMITS } from "@raftkv/client/internal";
import type { QuotaLimit } from "@raftkv/client/internal";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { argumentBytes, shownBytes, textArgument } from "../input/byte-text.js";
import type { Encoding } from "../input/byte-text.js";
import { wholeNumber } from "../input/numbers.js";
import { clusterOptions, encodingOption, requiredOperand, textOption } from "../input/shared-options.js";
import { bytesFields, say, sayDone, sayJson, sayTable } from "../output/output.js";
import { shownSize } from "../top/view.js";

type ListArguments = ClusterOptions & { readonly keyEncoding: Encoding };
type TargetArguments = ListArguments & { readonly kind: "user" | "prefix"; readonly name: string };

const LIMITS = Object.values(QUOTA_LIMITS).flat();

function flagOf(limit: QuotaLimit): string {
  return limit.replace("PerSecond", "-per-second");
}

function targetOf({ keyEncoding, kind, name }: TargetArguments): QuotaTarget {
  return kind === "user"
    ? { user: textArgument("NAME", name) }
    : { prefix: argumentBytes("NAME", name, keyEncoding) };
}

function limitsOf(
  argv: TargetArguments & { readonly [Limit in QuotaLimit]?: string | undefined },
): QuotaLimits {
  const allowed: readonly QuotaLimit[] = QUOTA_LIMITS[argv.kind];
  const given = LIMITS.filter((limit) => argv[limit] !== undefined);
  if (given.length === 0 || given.some((limit) => !allowed.includes(limit)))
    throw usageError(
      `the quota of a ${argv.kind} needs some of these, and takes no other limit: ${allowed.map((limit) => `--${flagOf(limit)}`).join(", ")}`,
    );
  return Object.fromEntries(
    given.map((limit) => {
      const text = argv[limit] ?? "";
      if (text === "none") return [limit, null];
      return [limit, limit.startsWith("bytes") ? text : wholeNumber(`--${flagOf(limit)}`, text)];
    }),
  );
}

async function show(context: Context, argv: ListArguments, quotas: readonly Quota[]): Promise<ExitCode> {
  if (argv.json) {
    sayJson(
      context,
      quotas.map((quota) =>
        quota.prefix === null ? quota : { ...quota, ...bytesFields("prefix", Buffer.from(quota.prefix)) },
      ),
    );
    return EXIT.done;
  }
  const rows = quotas.flatMap(({ isCounted, limits, prefix, used, user }) => {
    const target =
      prefix === null ? ["user", user] : ["prefix", shownBytes(Buffer.from(prefix), argv.keyEncoding)];
    return LIMITS.filter((limit) => limits[limit] !== undefined).map((limit) => {
      const shown = (figure?: number) =>
        figure !== undefined && limit.startsWith("bytes") ? shownSize(figure) : figure;
      const use = isCounted
        ? shown(used[limit])
        : `over ${shown(used[limit])}: set it again to count the rest`;
      return [...target, flagOf(limit), shown(limits[limit]), use ?? "see top --clients"];
    });
  });
  if (rows.length === 0) say(context, "no quotas");
  else await sayTable(context, ["kind", "name", "limit", "quota", "used"], rows);
  return EXIT.done;
}

async function set(context: Context, argv: Parameters<typeof limitsOf>[0]): Promise<ExitCode> {
  const target = targetOf(argv);
  const limits = limitsOf(argv);
  const quotas = await withClient(context, argv, async (client, timeoutMs) => {
    await client.quotas.set(target, limits, { timeoutMs });
    return client.quotas.list({ timeoutMs });
  });
  const isTarget = ({ prefix, user }: Quota): boolean =>
    "user" in target
      ? user === target.user
      : prefix !== null && Buffer.from(prefix).equals(Buffer.from(target.prefix));
  const quota = quotas.find(isTarget);
  if (quota === undefined && !argv.json) {
    say(context, `that ${argv.kind} has no quota`);
    return EXIT.done;
  }
  if (quota?.prefix && quota.used.keys === 0)
    context.err.write(
      "note: no key begins with this prefix yet; a prefix is literal, and has no wildcards\n",
    );
  return show(context, argv, quota === undefined ? [] : [quota]);
}

async function remove(context: Context, argv: TargetArguments): Promise<ExitCode> {
  const target = targetOf(argv);
  const existed = await withClient(context, argv, (client, timeoutMs) =>
    client.quotas.remove(target, { timeoutMs }),
  );
  return sayDone(context, argv.json, existed ? "removed" : `that ${argv.kind} has no quota`, { existed });
}

async function list(context: Context, argv: ListArguments): Promise<ExitCode> {
  return show(
    context,
    argv,
    await withClient(context, argv, (client, timeoutMs) => client.quotas.list({ timeoutMs })),
  );
}

function targetOptions(command: Argv) {
  return clusterOptions(command)
    .positional("kind", {
      choices: ["user", "prefix"] as const,
      demandOption: true,
      describe: "what the quota is for",
    })
    .positional("name", requiredOperand("the user's name, or the prefix"))
    .option("key-encoding", encodingOption("prefixes"));
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage(
      "$0 quota <command>\n\nLimits what a user or a key prefix may take. There are no quotas by default.",
    )
    .command(
      "set <kind> <name>",
      "set some limits, or lift one with `none`",
      (command) =>
        targetOptions(command)
          .option("connections", textOption("a user's connections to each node"))
          .option("watches", textOption("a user's watches on each node"))
          .option("leases", textOption("a user's leases, including those of locks"))
          .option("streams", textOption("the streams that a user has created"))
          .option("requests-per-second", textOption("a user's requests to each node"))
          .option("bytes-per-second", textOption("the bytes that a user writes to each node: 1MiB"))
          .option("keys", textOption("the keys under a prefix"))
          .option("bytes", textOption("the size of the keys and values under a prefix: 500MB, 1GiB"))
          .example("$0 quota set user reports --leases 1000", "the user's other limits stay as they are")
          .example("$0 quota set prefix reports/ --keys 100000 --bytes 1GiB", "deleting always works"),
      chosen.runs(set),
    )
    .command(
      "list",
      "list the quotas and their use",
      (command) =>
        clusterOptions(command)
          .option("key-encoding", encodingOption("prefixes"))
          .example("$0 quota list", "one row per limit"),
      chosen.runs(list),
    )
    .command(
      "remove <kind> <name>",
      "lift all limits of a user or a prefix",
      (command) =>
        targetOptions(command).example("$0 quota remove user reports", "the user is unlimited again"),
      chosen.runs(remove),
    );
}
