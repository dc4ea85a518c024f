import { expect } from "chai";
import { LinkProgress } from "@raftkv/protocol";

/** Fakes a socket's counters: all bytes written, those still buffered, and those that the kernel has yet to take. */
const counts = (bytesWritten: number, writableLength: number, writeQueueSize = 0) => ({
  bytesWritten,
  writableLength,
  _handle: { writeQueueSize },
});

describe("LinkProgress.hasMoved", () => {
  it("is true when some writes have completed while others are still buffered", () => {
    const progress = new LinkProgress();
    expect(progress.hasMoved(counts(1_000, 900))).to.equal(false);
    expect(progress.hasMoved(counts(1_000, 900))).to.equal(false);
    expect(progress.hasMoved(counts(1_000, 300))).to.equal(true);
  });

  it("is true when the kernel has taken more of the write in progress", () => {
    const progress = new LinkProgress();
    expect(progress.hasMoved(counts(1_000, 1_000, 1_000))).to.equal(false);
    expect(progress.hasMoved(counts(1_000, 1_000, 600))).to.equal(true);
    expect(progress.hasMoved(counts(1_000, 1_000, 600))).to.equal(false);
  });

  it("is true under TLS when the underlying TCP socket has sent more of the encrypted bytes", () => {
    const progress = new LinkProgress();
    const secure = (encrypted: number, below: number) => ({
      ...counts(1_000, 1_000),
      _handle: { writeQueueSize: encrypted, _parent: { writeQueueSize: below } },
    });
    expect(progress.hasMoved(secure(1_000, 160))).to.equal(false);
    expect(progress.hasMoved(secure(1_000, 100))).to.equal(true);
    // TLS passes the next part to the TCP socket once the previous part has been sent.
    expect(progress.hasMoved(secure(840, 160))).to.equal(true);
    expect(progress.hasMoved(secure(840, 160))).to.equal(false);
  });

  it("is false when the kernel takes every write at once, which it does even for a dead peer", () => {
    const progress = new LinkProgress();
    for (let bytes = 0; bytes < 500; bytes += 100)
      expect(progress.hasMoved(counts(bytes, 0))).to.equal(false);
  });
});
