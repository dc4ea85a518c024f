// A `Stream` is the metadata of a stream, and `info` is what clients see of it.
import { expect } from "chai";
import { ByteReader } from "../../dist/bytes/byte-reader.js";
import { written } from "../../dist/bytes/byte-writer.js";
import { Stream, readStream, writeStream } from "../../dist/stream/stream.js";

describe("Stream", () => {
  it("has no first timestamp once all its records are trimmed", () => {
    const stream = new Stream(1, Buffer.from("s"), 0);
    stream.tail = { seq: 3, offset: 30, ordinal: 1, timestampMs: 500 };
    stream.first = 3;
    stream.head = stream.tail;
    expect(stream.info).to.include({ firstTimestampMs: 0, lastTimestampMs: 500 });
  });

  it("is still being deleted after it was written and read again", () => {
    const stream = Object.assign(new Stream(1, Buffer.from("s"), 0), { isDeleting: true });
    const reader = new ByteReader((message) => new Error(message));
    reader.open(written((writer) => writeStream(writer, stream)));
    expect(readStream(reader).isDeleting).to.equal(true);
  });
});
