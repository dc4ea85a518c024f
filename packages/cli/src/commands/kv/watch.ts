import type { Client, WatchEvent } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { encodedBytes } from "../../input/byte-text.js";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { keysOf } from "../../input/key-arguments.js";
import type { KeyArguments } from "../../input/key-arguments.js";
import { keyValueJson, lineOf } from "../../input/key-value-text.js";
import type { Encodings } from "../../input/key-value-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { bytesFields, sayChunk } from "../../output/output.js";
import { endWithReader } from "../../output/reader-gone.js";
import { flagOption, textOption } from "../../input/shared-options.js";
import { CHUNKS, rangeOptions } from "./options.js";

interface WatchArguments extends ClusterOptions, KeyArguments, Encodings {
  readonly fromRevision: string | undefined;
  readonly count: string | undefined;
  readonly prev: boolean;
  readonly chunks: boolean;
  readonly put: boolean;
  readonly delete: boolean;
}

type Event = WatchEvent<Uint8Array>;

function eventJson({ key, kind, kv, previous, revision }: Event, withPrevious: boolean) {
  const facts =
    kv === null ? { kind, revision, ...bytesFields("key", key) } : { kind, revision, ...keyValueJson(kv) };
  return withPrevious ? { ...facts, previous: previous === null ? null : keyValueJson(previous) } : facts;
}

function eventLine({ key, kv, previous, revision }: Event, argv: WatchArguments): Buffer {
  const { keyEncoding, valueEncoding } = argv;
  const before = argv.prev && previous !== null ? [encodedBytes(previous.value, valueEncoding)] : [];
  const shownKey = encodedBytes(key, keyEncoding);
  if (kv === null) return lineOf("delete", String(revision), shownKey, ...before);
  return lineOf("put", String(revision), shownKey, encodedBytes(kv.value, valueEncoding), ...before);
}

/**
 * Returns a function that tests whether an event is on a chunk, an internal key that holds a stream's records. The
 * function checks the value too, since an ordinary key may look like a chunk's key.
 */
async function chunkTest(client: Client): Promise<(event: Event) => Promise<boolean>> {
  const { recordsOfKey, streamOfKey } = await import("@raftkv/client");
  let lastStream: Uint8Array = new Uint8Array(0);
  return async ({ key, kv, revision }) => {
    const name = streamOfKey(key);
    if (name === null) return false;
    if (kv !== null) return recordsOfKey(kv) !== null;
    // A delete event has no value to check, so the key's previous value is fetched. Trimming a stream deletes thousands
    // of chunks in a row, and a fetch for each would be slow. After the first chunk, further deletions in the same
    // stream are therefore assumed to be chunks.
    if (Buffer.compare(name, lastStream) === 0) return true;
    const before = await client.get(key, { revision: revision - 1 }).catch(() => null);
    if (before !== null && recordsOfKey(before) === null) return false;
    lastStream = name;
    return true;
  };
}

async function watch(context: Context, argv: WatchArguments): Promise<ExitCode> {
  const keys = keysOf(argv);
  if (argv.put && argv.delete) throw usageError("--put and --delete cannot be used together");
  const { fromRevision } = argv;
  const options = {
    fromRevision: fromRevision === undefined ? 0 : wholeNumber("--from-revision", fromRevision, 1),
    previous: argv.prev,
    noPut: argv.delete,
    noDelete: argv.put,
  };
  let eventsLeft =
    argv.count === undefined ? Number.POSITIVE_INFINITY : wholeNumber("--count", argv.count, 1);
  endWithReader(context);
  await withClient(context, argv, async (client) => {
    const events = client.watch(keys, options);
    if (context.err.isTTY === true) {
      const revision = await events.started;
      context.err.write(`watching from revision ${fromRevision ?? revision + 1}; press Ctrl-C to stop\n`);
    }
    const isChunk = await chunkTest(client);
    for await (const event of events) {
      if (!argv.chunks && (await isChunk(event))) continue;
      const line = argv.json ? `${JSON.stringify(eventJson(event, argv.prev))}\n` : eventLine(event, argv);
      await sayChunk(context, line);
      eventsLeft -= 1;
      if (eventsLeft === 0) break;
    }
  });
  return EXIT.done;
}

export function watchCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "watch <key> [end]",
    "print every change once, in order, as it happens",
    (command) =>
      rangeOptions(command, "how long to try to connect; the watch itself has no time limit")
        .option("from-revision", textOption("start at this revision", "the next change"))
        .option("count", textOption("exit after this many changes", "never"))
        .option("prev", flagOption("also print the previous value"))
        .option("put", flagOption("print only puts"))
        .option("delete", flagOption("print only deletions"))
        .option("chunks", CHUNKS)
        .epilogue(
          "Each line has tab-separated fields: `put`, revision, key and value, or `delete`, revision and key. " +
            "With --json, each line is one object.",
        )
        .example("$0 kv watch greeting", "until Ctrl-C")
        .example("$0 kv watch user/ --prefix --from-revision 12", "all changes from revision 12 onwards")
        .example("$0 kv watch jobs/ --prefix --put --count 1 --json", "the next put, as JSON"),
    chosen.runs(watch),
  );
}
