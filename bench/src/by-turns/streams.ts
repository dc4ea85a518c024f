// `npm run bench streams`: compares appends with puts, and measures long, many and trimmed streams.
import type { Job } from "../loader/protocol.js";
import { raftkv } from "../sides/raftkv.js";
import { runParts } from "./command.js";
import type { Part } from "./command.js";
import { BATCHES, longStream, singleRecords, trimmedRoom } from "./long-stream.js";
import type { Line } from "./turns.js";

const APPEND = { operation: "stream-append" } as const;
const MANY_STREAMS = 10_000;
/** This many appends to random streams create nearly every stream. */
const CREATING_APPENDS = 12 * MANY_STREAMS;

/** A load on streams, optionally with a load of puts to compare it with. */
interface Comparison {
  readonly title: string;
  readonly job: Partial<Job>;
  readonly puts?: Partial<Job>;
}

function besidePuts(about: string, comparisons: readonly Comparison[]): Part {
  const run: Part["run"] = (turns, show) =>
    turns.withCluster(raftkv, async (own) => {
      for (const [index, { job: shape, puts, title }] of comparisons.entries()) {
        const job = { ...shape, stream: `stream${index}` };
        const lines: Line[] = [{ title: "raftkv", cluster: own, job }];
        if (puts !== undefined)
          lines.unshift({ title: `raftkv, puts of ${puts.clients}`, cluster: own, job: puts });
        show(await turns.compare(title, lines));
      }
    });
  return { about, run };
}

const many: Part = {
  about: "appends to 10,000 streams in one cluster, and to 10 in another",
  run: (turns, show) =>
    turns.withCluster(raftkv, (few) =>
      turns.withCluster(raftkv, async (crowded) => {
        const job = { ...APPEND, clients: 256 };
        const lines = [
          { title: "10 streams", cluster: few, job: { ...job, streams: 10 } },
          { title: "10,000 streams", cluster: crowded, job: { ...job, streams: MANY_STREAMS } },
        ];
        // The first append creates its stream, which costs far more than a later append.
        for (const line of lines)
          await turns.measure(line.cluster, { ...line.job, mode: "fill", keys: CREATING_APPENDS });
        show(await turns.compare("Single appends of 256 writers", lines));
      }),
    ),
};

await runParts({
  name: "bench streams",
  count: { about: "records of a long stream", usual: 10_000_000 },
  parts: {
    appends: besidePuts(
      "single appends of 64 and 256 writers, beside puts",
      [64, 256].map((clients) => ({
        title: `Single appends of ${clients} writers`,
        job: { ...APPEND, clients },
        puts: { clients },
      })),
    ),
    writer: besidePuts(
      "one pipelined writer, beside a lone put",
      [1, 8].map((clients) => ({
        title: `One writer with ${clients} under way`,
        job: { ...APPEND, mode: "stream-writer", clients },
        puts: { clients: 1 },
      })),
    ),
    batches: besidePuts("batches of 100 records", [
      { title: "Records in batches of 100, 16 writers", job: BATCHES },
    ]),
    followers: besidePuts("100 followers of one stream", [
      { title: "Deliveries to 100 followers", job: { ...APPEND, mode: "stream-follow", clients: 100 } },
    ]),
    many,
    long: longStream,
    singles: singleRecords,
    trim: trimmedRoom,
  },
});
