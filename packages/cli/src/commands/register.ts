import { once } from "node:events";
import type { Argv } from "yargs";
import type { Chosen, Context, Heading } from "../base/context.js";
import { untilSignalled } from "../base/ending-signals.js";
import { usageError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import { Child } from "../child/child.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { textArgument } from "../input/byte-text.js";
import { parseDuration } from "../input/duration.js";
import { clusterOptions, textOption, timeoutOption } from "../input/shared-options.js";
import { checkOf } from "../connect/url-check.js";

interface RegisterArguments extends ClusterOptions {
  readonly key: string;
  readonly value: string;
  readonly check: string | undefined;
  readonly ttl: string;
  readonly grace: string;
}

/** The timeout for withdrawing. It is short because Ctrl-C cannot interrupt the wait, and the key expires anyway. */
const WITHDRAWING = { timeoutMs: 2_000 };

async function run(
  context: Context,
  argv: RegisterArguments,
  afterDashes: readonly string[],
): Promise<number> {
  const key = textArgument("KEY", argv.key);
  if (key === "") throw usageError("KEY is empty");
  const value = textArgument("VALUE", argv.value);
  const command = afterDashes.map((word, index) => textArgument(`word ${index + 1} of COMMAND`, word));
  const ttlSeconds = parseDuration("--ttl", argv.ttl) / 1000;
  const graceMs = parseDuration("--grace", argv.grace);
  const health = argv.check === undefined ? undefined : checkOf(textArgument("--check", argv.check), context);
  const keepRegistered: Parameters<typeof withClient<number>>[2] = async (client) => {
    const begin = async (signal: AbortSignal) => {
      const registration = await client.register(key, value, { ttlSeconds, health, signal });
      const until = command.length === 0 ? "Ctrl-C" : `${command[0]} ends`;
      context.err.write(
        `keeping the key ${JSON.stringify(key)} with the value ${JSON.stringify(value)} until ${until}\n`,
      );
      return registration;
    };
    if (command.length === 0) {
      await untilSignalled(async (ending) => {
        const registration = await begin(ending);
        if (!ending.aborted) await once(ending, "abort");
        await registration.close(WITHDRAWING);
      });
      return EXIT.done;
    }
    const registration = await untilSignalled(begin);
    let withdrawal: Promise<void> | null = null;
    // Callers learn at once that the program is ending, while it still serves the requests that it has.
    const onSignal = (signal: NodeJS.Signals): void => {
      if (signal === "SIGTERM") withdrawal ??= registration.close(WITHDRAWING);
    };
    try {
      return await new Child(command, context, { graceMs, onSignal, isService: true }).run();
    } finally {
      await (withdrawal ?? registration.close(WITHDRAWING));
    }
  };
  return withClient(context, argv, keepRegistered, { followsRestore: true });
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command, "how long to try to connect; later outages are waited out")
        .usage("$0 register <key> <value> [-- COMMAND…]\n\nKeeps a key present while a program is alive.")
        .positional("key", { type: "string", demandOption: true, describe: "this instance's own key" })
        .positional("value", {
          type: "string",
          demandOption: true,
          describe: "its value, such as an address",
        })
        .option(
          "check",
          textOption("withdraw the key while this URL does not answer with 2xx or 3xx", "none"),
        )
        .option("ttl", timeoutOption("10s", "how long the key outlasts a dead or frozen raftkv"))
        .option("grace", timeoutOption("10s", "how long to wait between SIGTERM and SIGKILL"))
        .epilogue(
          "The key stays until the command and all of its child processes have exited, or until SIGTERM. Signals " +
            "and the exit code are passed on as by `raftkv lock`. Without a command, the key stays until Ctrl-C.",
        )
        .example("$0 register services/api/a 10.0.0.7:8080 -- ./api", "run a program, and announce it")
        .example(
          "$0 register services/web/a 10.0.0.7:80 --check http://10.0.0.7/health",
          "announce a running server while it is healthy",
        ),
    chosen.runs((context, argv) => run(context, argv, chosen.afterDashes)),
  );
}
