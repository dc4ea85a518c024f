import type { Client, RaftKvError, Stream, StreamWriter } from "@raftkv/client";
import { CliError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import type { RecordLine, StreamLine } from "./stream-lines.js";

const PIPELINE_SIZE = 4;

/**
 * Imports one stream with its numbers and timestamps. A stream that is there already is continued if it ends with a record of
 * the export, so that an import may be repeated. Any other one is left alone, since records cannot be overwritten.
 */
export class StreamImport {
  readonly #stream: Stream;
  readonly #line: StreamLine;
  /** The stream as it was found: its records are [first, next). */
  readonly #found: { readonly first: number; readonly next: number };
  #writer: StreamWriter | null = null;
  /** The last record of the export that the stream should have already. */
  #skipped: RecordLine | null = null;
  #failure: RaftKvError | null = null;

  private constructor(
    stream: Stream,
    line: StreamLine,
    found: { readonly first: number; readonly next: number },
  ) {
    this.#stream = stream;
    this.#line = line;
    this.#found = found;
  }

  /** @throws {CliError} STREAM_EXISTS. */
  static async begin(client: Client, line: StreamLine): Promise<StreamImport> {
    const stream = client.stream(line.name);
    const found = await stream.create({ startSeq: line.first });
    if (found.next < line.first) throw otherStream(line);
    return new StreamImport(stream, line, found);
  }

  async add(record: RecordLine): Promise<void> {
    if (record.seq < this.#found.next) {
      this.#skipped = record;
      return;
    }
    if (this.#writer === null) {
      await this.#checkSkipped();
      this.#writer = this.#stream.writer({ matchSeq: record.seq, pipelineSize: PIPELINE_SIZE });
    }
    // What fails behind the first failure is CLOSED for that, which tells nobody anything.
    if (this.#failure !== null) throw this.#failure;
    const { body, headers, timestampMs } = record;
    await this.#writer.append([{ body, headers, timestampMs }], (_result, error) => {
      this.#failure ??= error;
    });
  }

  /** Resolves when what was added is durable. */
  async flush(): Promise<void> {
    await this.#writer?.close();
    if (this.#failure !== null) throw this.#failure;
  }

  /** The settings and the fence come last, since they could refuse the records or delete the stream before it has any. */
  async end(): Promise<void> {
    if (this.#writer === null) await this.#checkSkipped();
    await this.flush();
    const { fence, settings } = this.#line;
    if (Object.keys(settings).length > 0) await this.#stream.create(settings);
    if (fence !== null) await this.#stream.fence(fence);
  }

  async #checkSkipped(): Promise<void> {
    const skipped = this.#skipped;
    if (skipped === null) return;
    const { seq } = skipped;
    for await (const own of this.#stream.read({ from: { seq }, end: { seq: seq + 1 }, skipTrimmed: true })) {
      // The cluster caps a timestamp at its own clock, so it may be earlier than the export's.
      if (!skipped.body.equals(own.body) || own.timestampMs > skipped.timestampMs)
        throw otherStream(this.#line);
    }
  }
}

function otherStream({ name }: StreamLine): CliError {
  const message = `the cluster has a stream ${JSON.stringify(name.toString())} with other records: delete it, or rename it in the export`;
  return new CliError("STREAM_EXISTS", EXIT.refused, message);
}
