import { Writable } from "node:stream";
import { expect } from "chai";
import { FrameWriter } from "../../dist/http2/frame-writer.js";

/** Returns a writer, and the frames that it has written so far as "stream:text". */
function writerAndFrames() {
  const chunks: Buffer[] = [];
  const socket = new Writable({
    write(chunk: Buffer, _encoding, done) {
      chunks.push(chunk);
      done();
    },
  });
  const frames = (): string[] => {
    const [bytes, found] = [Buffer.concat(chunks), [] as string[]];
    for (let at = 0; at < bytes.length; at += 9 + bytes.readUIntBE(at, 3))
      found.push(
        `${bytes.readUInt32BE(at + 5)}:${bytes.toString("latin1", at + 9, at + 9 + bytes.readUIntBE(at, 3))}`,
      );
    return found;
  };
  return { frames, writer: new FrameWriter(socket, { onDirty() {}, onWritten() {} }) };
}

describe("FrameWriter", () => {
  it("joins only the adjacent data of one stream, and keeps the order around an uncopied payload", () => {
    const { frames, writer } = writerAndFrames();
    for (const [stream, text] of [
      [1, "a"],
      [1, "b"],
      [3, "c"],
      [1, "d"],
    ] as const)
      writer.data(stream, Buffer.from(text));
    writer.uncopiedData(1, Buffer.from("e"));
    writer.data(1, Buffer.from("f"));
    writer.uncopiedData(3, Buffer.from("g"));
    writer.flush();
    writer.data(1, Buffer.from("h"));
    writer.flush();
    expect(frames()).to.deep.equal(["1:ab", "3:c", "1:d", "1:e", "1:f", "3:g", "1:h"]);
  });

  it("writes early when much has gathered, in frames that every client accepts", () => {
    const { frames, writer } = writerAndFrames();
    for (let count = 0; count < 1_000; count += 1) writer.data(1, Buffer.alloc(300, "x"));
    expect(writer.unsentBytes).to.be.below(64 * 1024);
    writer.flush();
    const sizes = frames().map(({ length }) => length - "1:".length);
    expect([sizes.reduce((sum, size) => sum + size), Math.max(...sizes)]).to.deep.equal([300_000, 16_200]);
  });
});
