import type { Client, RaftKvError, Stream, StreamInfo, StreamWriter } from "@raftkv/client";
import { CliError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import { isRefusal, naming, quoted } from "./naming.js";
import type { RecordLine, StreamLine } from "./stream-lines.js";

const PIPELINE_SIZE = 4;

/**
 * Imports one stream with its sequence numbers and timestamps. If the stream exists and matches the export, only the
 * missing records are appended, so an import can be repeated. A stream with different records is an error.
 */
export class StreamImport {
  readonly #stream: Stream;
  readonly #line: StreamLine;
  /** The stream's state before the import. */
  readonly #found: StreamInfo;
  #writer: StreamWriter | null = null;
  /** The last record that was skipped because the stream should already have it. */
  #skipped: RecordLine | null = null;
  #failure: RaftKvError | null = null;

  private constructor(stream: Stream, line: StreamLine, found: StreamInfo) {
    this.#stream = stream;
    this.#line = line;
    this.#found = found;
  }

  static async begin(client: Client, line: StreamLine): Promise<StreamImport> {
    const stream = client.stream(line.name);
    const found = await withStreamName(line, stream.create({ startSeq: line.first }));
    if (found.next < line.first) throw otherStream(line);
    return new StreamImport(stream, line, found);
  }

  async add(record: RecordLine): Promise<void> {
    if (record.seq < this.#found.next) {
      this.#skipped = record;
      return;
    }
    if (this.#writer === null) {
      await withStreamName(this.#line, this.#checkSkipped());
      // The writer presents the export's fence token, because an earlier import may already have set that fence.
      const fence = this.#line.fence === null ? {} : { fence: this.#line.fence };
      this.#writer = this.#stream.writer({ matchSeq: record.seq, pipelineSize: PIPELINE_SIZE, ...fence });
    }
    // After the first failure the writer only reports CLOSED, so the original error is thrown instead.
    if (this.#failure !== null) throw this.#failure;
    const { body, headers, timestampMs } = record;
    const named = (error: RaftKvError): RaftKvError =>
      naming(`record ${record.seq} of the stream ${quoted(this.#line.name)}`, error);
    await this.#writer
      .append([{ body, headers, timestampMs }], (_result, error) => {
        if (error !== null) this.#failure ??= named(error);
      })
      .catch(async (error: unknown) => {
        // An earlier record may still fail, and its error would be the root cause.
        await this.flush();
        throw named(error as RaftKvError);
      });
  }

  /** Resolves when all added records are durable. */
  async flush(): Promise<void> {
    await this.#writer?.close();
    if (this.#failure !== null) throw this.#failure;
  }

  /**
   * Waits for the records, and then applies the stream's settings and fence. If they were applied first, the fence
   * could reject the records, and `deleteEmptyMs` could delete the stream while it is still empty.
   */
  async end(): Promise<void> {
    if (this.#writer === null) await withStreamName(this.#line, this.#checkSkipped());
    await this.flush();
    const { fence, first, settings } = this.#line;
    // If the stream already had records beyond those in the export, it is in use. The export's old fence and limits
    // would disturb its writers, so they are not applied.
    if (this.#found.next > (this.#skipped?.seq ?? first - 1) + 1) return;
    if (Object.keys(settings).length > 0) await withStreamName(this.#line, this.#stream.create(settings));
    if (fence !== null) await withStreamName(this.#line, this.#stream.fence(fence));
  }

  async #checkSkipped(): Promise<void> {
    const skipped = this.#skipped;
    if (skipped === null) return;
    const { seq } = skipped;
    for await (const own of this.#stream.read({ from: { seq }, end: { seq: seq + 1 }, skipTrimmed: true })) {
      // An earlier import may have stored this record with a lower timestamp, because the cluster caps timestamps at
      // its own clock. A lower stored timestamp is therefore accepted, but a higher one means a different record.
      if (!skipped.body.equals(own.body) || own.timestampMs > skipped.timestampMs)
        throw otherStream(this.#line);
    }
  }
}

function withStreamName<T>({ name }: StreamLine, request: Promise<T>): Promise<T> {
  return request.catch((error: unknown) => {
    throw isRefusal(error) ? naming(`the stream ${quoted(name)}`, error) : error;
  });
}

function otherStream({ name }: StreamLine): CliError {
  const message = `the cluster has a stream ${JSON.stringify(name.toString())} with other records: delete it, or rename it in the export`;
  return new CliError("STREAM_EXISTS", EXIT.refused, message);
}
