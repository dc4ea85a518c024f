import type { Client, RaftKvError, Stream, StreamInfo, StreamWriter } from "@raftkv/client";
import { CliError, EXIT } from "@raftkv/base/command";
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
  readonly #infoBefore: StreamInfo;
  /** Null until the first record that the stream lacks. */
  #writer: StreamWriter | null = null;
  /** The last record that was skipped because the stream should already have it. */
  #lastSkipped: RecordLine | null = null;
  #failure: RaftKvError | null = null;

  private constructor(stream: Stream, line: StreamLine, infoBefore: StreamInfo) {
    this.#stream = stream;
    this.#line = line;
    this.#infoBefore = infoBefore;
  }

  static async begin(client: Client, line: StreamLine): Promise<StreamImport> {
    const stream = client.stream(line.name);
    const infoBefore = await withStreamName(line, stream.create({ startSeq: line.first }));
    if (infoBefore.next < line.first) throw differentStreamError(line);
    return new StreamImport(stream, line, infoBefore);
  }

  async add(record: RecordLine): Promise<void> {
    if (record.seq < this.#infoBefore.next) {
      this.#lastSkipped = record;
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
    const withRecordName = (error: RaftKvError): RaftKvError =>
      naming(`record ${record.seq} of the stream ${quoted(this.#line.name)}`, error);
    await this.#writer
      .append([{ body, headers, timestampMs }], (_result, error) => {
        if (error !== null) this.#failure ??= withRecordName(error);
      })
      .catch(async (error: unknown) => {
        // An earlier record may still fail, and its error would be the root cause.
        await this.flush();
        throw withRecordName(error as RaftKvError);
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
    if (this.#infoBefore.next > (this.#lastSkipped?.seq ?? first - 1) + 1) return;
    if (Object.keys(settings).length > 0) await withStreamName(this.#line, this.#stream.create(settings));
    if (fence !== null) await withStreamName(this.#line, this.#stream.fence(fence));
  }

  /** Throws STREAM_EXISTS if the stream's copy of the last skipped record differs from the export's. */
  async #checkSkipped(): Promise<void> {
    const lastSkipped = this.#lastSkipped;
    if (lastSkipped === null) return;
    const { seq } = lastSkipped;
    for await (const storedRecord of this.#stream.read({
      from: { seq },
      end: { seq: seq + 1 },
      skipTrimmed: true,
    })) {
      // An earlier import may have stored this record with a lower timestamp, because the cluster caps timestamps at
      // its own clock. A lower stored timestamp is therefore accepted, but a higher one means a different record.
      if (!lastSkipped.body.equals(storedRecord.body) || storedRecord.timestampMs > lastSkipped.timestampMs)
        throw differentStreamError(this.#line);
    }
  }
}

function withStreamName<T>({ name }: StreamLine, request: Promise<T>): Promise<T> {
  return request.catch((error: unknown) => {
    throw isRefusal(error) ? naming(`the stream ${quoted(name)}`, error) : error;
  });
}

function differentStreamError({ name }: StreamLine): CliError {
  const message = `the cluster has a stream ${JSON.stringify(name.toString())} with other records: delete it, or rename it in the export`;
  return new CliError("STREAM_EXISTS", EXIT.refused, message);
}
