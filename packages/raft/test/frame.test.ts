// A frame is an encoded log entry: a header with a checksum, followed by the body.
import { expect } from "chai";
import { FrameError, encodeFrame, groupId, logIndex, readFrame, readFrames, term } from "raft-ts";
import type { Frame } from "raft-ts";
import { seed } from "@raftkv/kit";
import { random } from "./wal/support.js";

const INDEXES = [1, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 32 + 1, 2 ** 48 - 1, 2 ** 53 - 1];
const SEED = seed();

function encoded(index: number, body: Buffer): Buffer {
  return encodeFrame({ group: groupId(1), term: term(index), index: logIndex(index), kind: "command" }, body)
    .bytes;
}

const fieldsOf = ({ group, index, kind, size, start, term: ofTerm }: Frame): unknown[] => [
  group,
  index,
  kind,
  size,
  start,
  ofTerm,
];

function failureOf(read: () => unknown): string | null {
  try {
    read();
    return null;
  } catch (error) {
    if (!(error instanceof FrameError)) throw error;
    return error.message;
  }
}

/** The reference for `readFrames`: reads the frames one by one with `readFrame`. */
function readEach(source: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let at = 0; at < source.length; at = (frames.at(-1) as Frame).end) frames.push(readFrame(source, at));
  return frames;
}

describe("readFrames (W2)", () => {
  it("decodes indexes and terms up to 2^53 - 1", () => {
    const source = Buffer.concat(INDEXES.map((index) => encoded(index, Buffer.from("body"))));
    expect(readFrames(source).map(({ index, term: ofTerm }) => [index, ofTerm])).to.deep.equal(
      INDEXES.map((index) => [index, index]),
    );
  });

  it(`agrees with readFrame on valid frames, and on the error for a flipped bit (RAFTKV_SEED=${SEED})`, () => {
    const below = random(SEED);
    for (let run = 0; run < 300; run += 1) {
      const size = below(4) * below(400);
      const source = Buffer.concat(
        Array.from({ length: 1 + below(20) }, (_, at) => {
          const body = Buffer.alloc(below(5) > 0 ? size : below(5_000));
          for (let i = 0; i < body.length; i += 1) body[i] = below(256);
          return encoded(1 + run + at, body);
        }),
      );
      expect(readFrames(source).map(fieldsOf)).to.deep.equal(readEach(source).map(fieldsOf));
      for (let flips = 0; flips < 10; flips += 1) {
        const damaged = Buffer.from(source);
        const at = below(source.length);
        damaged[at] = (damaged[at] ?? 0) ^ (1 << below(8));
        const failure = failureOf(() => readFrames(damaged));
        expect(failure, `run ${run}, byte ${at}`).not.to.equal(null);
        expect(failure).to.equal(failureOf(() => readEach(damaged)));
      }
    }
  });
});
