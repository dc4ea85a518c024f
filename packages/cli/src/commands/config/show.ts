import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted } from "@raftkv/base/command";
import { settingsIn } from "../../config/settings.js";
import { readStored } from "../../config/stored.js";
import { withClient } from "../../connect/cluster-request.js";
import { readPointOf, revisionOf } from "../../connect/read-point.js";
import type { ReadPointArguments } from "../../connect/read-point.js";
import { quoted } from "../../export/naming.js";
import { typesIn } from "../../formats/types.js";
import { WRITTEN_FORMATS, cannotHold, fileText } from "../../formats/write.js";
import type { WrittenFormat } from "../../formats/write.js";
import { clusterOptions, textOption } from "../../input/shared-options.js";
import { sayChunk, textOf } from "../../output/output.js";
import { readOptions } from "../kv/options.js";
import { PREFIX, prefixArgument } from "./options.js";
import type { FollowArguments } from "./options.js";

interface ShowArguments extends FollowArguments, ReadPointArguments {
  readonly prefix: string;
  readonly format: WrittenFormat | undefined;
}

async function show(context: Context, argv: ShowArguments): Promise<ExitCode> {
  const prefix = prefixArgument("PREFIX", argv.prefix);
  const { consistency, format = argv.json ? "json" : "env" } = argv;
  const point = readPointOf(argv);
  const stored = await withClient(context, argv, async (client) =>
    readStored(client, Buffer.from(prefix), {
      consistency,
      revision: await revisionOf(context, client, point),
    }),
  );
  const settings = [...stored.keys.values()]
    .filter(({ kind }) => kind === "setting")
    .map(({ kv }) => {
      const key = textOf(kv.key);
      const value = textOf(kv.value);
      if (key === null || value === null)
        throw cannotHold(format, quoted(kv.key), "it or its value is not UTF-8; use `raftkv export`");
      return [key.slice(prefix.length), value] as const;
    });
  const ofTypes = settingsIn(stored, prefix, ["types"]).values;
  const leftOut = stored.keys.size - settings.length - ofTypes.size;
  if (leftOut > 0)
    context.err.write(`left out ${counted(leftOut, "key")} with a lease, a time to live or a queue\n`);
  if (settings.length === 0)
    throw new CliError(
      "KEY_NOT_FOUND",
      EXIT.negative,
      `there are no settings under ${JSON.stringify(prefix)}`,
    );
  await sayChunk(context, fileText(settings, format, prefix, typesIn(ofTypes)));
  return EXIT.done;
}

export function showCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "show <prefix>",
    "print the settings as a file, at one revision",
    (command) =>
      readOptions(clusterOptions(command.positional("prefix", PREFIX)))
        .option("format", { ...textOption("the format of the file", "env"), choices: WRITTEN_FORMATS })
        .epilogue("Applying the output changes nothing. Streams, queues and keys that expire are left out.")
        .example("$0 config show shop/ --format yaml --at 1h", "the settings of an hour ago")
        .example(
          "$0 config show staging/ --format yaml | $0 config apply - --format yaml --into live/",
          "copy them",
        ),
    chosen.runs(show),
  );
}
