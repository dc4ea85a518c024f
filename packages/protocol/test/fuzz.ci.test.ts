import {
  DEFAULT_LIMITS,
  Op,
  ProtocolError,
  decodeClientFrame,
  decodeHello,
  decodeHelloAnswer,
  decodeNodeFrame,
} from "@raftkv/protocol";
import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { withSeed } from "./support/random.js";
import { validFrames } from "./support/valid-frames.js";

const ROUNDS = byTier(4_000, 20_000);
const DAMAGES = ["truncate", "append", "remove", "insert", "overwrite", "overwrite"] as const;

/** Decodes a client's frame, and checks that whatever the decoder lets through has the types that it promises. */
function decodeAndCheckRequests(frame: Buffer): void {
  const { requests, refused } = decodeClientFrame(frame, DEFAULT_LIMITS);
  for (const request of requests) {
    expect(Number.isSafeInteger(request.requestId) && request.requestId > 0).to.equal(true);
    expect(Number.isSafeInteger(request.deadlineMs) && request.deadlineMs >= 0).to.equal(true);
    if (request.op === Op.put || request.op === Op.get) expect(Buffer.isBuffer(request.key)).to.equal(true);
    if (request.op === Op.put) expect(Buffer.isBuffer(request.value)).to.equal(true);
  }
  for (const { requestId } of refused) expect(Number.isSafeInteger(requestId)).to.equal(true);
}

/** Runs every decoder on the bytes, and returns how many succeeded. A decoder may throw only a ProtocolError. */
function decodeAll(bytes: Buffer): number {
  const decoders = [decodeHello, decodeHelloAnswer, decodeNodeFrame, decodeAndCheckRequests];
  let decoded = 0;
  for (const decode of decoders) {
    try {
      decode(bytes);
      decoded += 1;
    } catch (error) {
      if (error instanceof ProtocolError) continue;
      throw new Error(`${decode.name} let ${String(error)} out for ${bytes.toString("hex")}`, {
        cause: error,
      });
    }
  }
  return decoded;
}

/** Returns a copy of the frame with one kind of damage. */
function mutate(random: Random, good: Buffer): Buffer {
  const bytes = Buffer.from(good);
  const at = random.below(bytes.length);
  const [head, tail] = [bytes.subarray(0, at), bytes.subarray(at)];
  const damage = DAMAGES[random.below(DAMAGES.length)];
  if (damage === "truncate") return head;
  if (damage === "append") return Buffer.concat([bytes, random.bytes(1 + random.below(8))]);
  if (damage === "remove") return Buffer.concat([head, tail.subarray(1 + random.below(4))]);
  if (damage === "insert") return Buffer.concat([head, random.bytes(1 + random.below(4)), tail]);
  for (let i = 0; i <= random.below(4); i += 1) bytes[random.below(bytes.length)] = random.below(256);
  return bytes;
}

describe("the decoders on malformed input (C6)", () => {
  it("random bytes either decode or throw a ProtocolError", () => {
    withSeed((random) => {
      for (let round = 0; round < ROUNDS; round += 1) decodeAll(random.bytes(random.below(64)));
    });
  });

  it("valid frames with changed, removed or inserted bytes either decode or throw a ProtocolError", () => {
    withSeed((random) => {
      const frames = validFrames();
      let survived = 0;
      for (let round = 0; round < ROUNDS; round += 1) {
        survived += decodeAll(mutate(random, frames[random.below(frames.length)]!));
      }
      // Some frames must still decode, because a change inside a key or a value leaves a frame valid.
      expect(survived).to.be.greaterThan(0);
    });
  });

  it("every truncation of a valid frame throws a ProtocolError", () => {
    for (const good of validFrames()) {
      expect(decodeAll(good)).to.be.greaterThan(0);
      for (let length = 0; length < good.length; length += 1) {
        expect(decodeAll(good.subarray(0, length)), `the first ${length} bytes`).to.equal(0);
      }
    }
  });

  it("every one-byte frame throws a ProtocolError", () => {
    for (let byte = 0; byte < 256; byte += 1) expect(decodeAll(Buffer.from([byte]))).to.equal(0);
  });
});
