// This file loads msgpackr and adds our two extensions. It takes the build without `eval`, because msgpackr keeps its
// buffer and extensions in module-level variables, and the usual build would share them with the user's program.
// docs/platforms.md names the limits for a program that takes this same build.
import type * as Msgpackr from "msgpackr";
// @ts-expect-error -- this build has no declarations, but the same exports as the usual one
import * as build from "msgpackr/index-no-eval";
import { SelfEncoding } from "./self-encoding.js";

const { Packr, Unpackr, addExtension } = build as typeof Msgpackr;
export const { RESERVE_START_SPACE, REUSE_BUFFER_MODE } = build as typeof Msgpackr;

/** Byte strings up to this length are copied in a loop, which is faster than a native call. */
const LOOP_BYTES_MAX = 24;

export const packr = new Packr({ useRecords: false, useToJSON: false });
/** Decodes single strings and numbers. 64-bit integers become numbers, since indexes and revisions stay below 2^53. */
export const unpackr = new Unpackr({ useRecords: false, int64AsType: "number" });

try {
  // Older versions of msgpackr cannot write a large number into a buffer that they are given.
  packr.useBuffer(Buffer.alloc(4096));
  if (unpackr.unpack(packr.pack(2 ** 40)) !== 2 ** 40) throw new Error("a number was written elsewhere");
} catch (cause) {
  const message = "this version of msgpackr is too old for raftkv: remove the override that forces it";
  throw Object.assign(new Error(message, { cause }), { code: "UNSUPPORTED_PLATFORM" });
}

type Reserve = (bytes: number) => { readonly target: Buffer; readonly position: number };

/**
 * Adds an extension that writes plain MessagePack into msgpackr's buffer. Its type is no byte, so no decoder looks it
 * up. msgpackr tries the extension that was added last first.
 */
function writeInPlace<T>(
  Class: abstract new (...args: never) => T,
  pack: (value: T, reserve: Reserve) => void,
): void {
  addExtension({ Class, type: 256, pack: pack as never });
}

writeInPlace(SelfEncoding, (value, reserve) => {
  const { target, position } = reserve(value.bytesMax);
  packr.position = value.writeTo(target, position);
});

// This extension writes the same bytes as msgpackr's own, which comes only after five other classes were tried. That
// would cost a client a seventh more for a small put (decision 0006). It leaves out other byte arrays, since a program
// that shares this build may want those encoded otherwise.
writeInPlace(Buffer, (bytes, reserve) => {
  const { length } = bytes;
  const lengthBytes = length < 0x1_00 ? 1 : length < 0x1_00_00 ? 2 : 4;
  const { target, position } = reserve(1 + lengthBytes + length);
  // The tokens 0xc4, 0xc5 and 0xc6 announce a length of 1, 2 and 4 bytes.
  target[position] = 0xc4 + (lengthBytes >> 1);
  let at = position + 1;
  for (let shift = 8 * lengthBytes - 8; shift >= 0; shift -= 8) target[at++] = length >>> shift;
  if (length > LOOP_BYTES_MAX) target.set(bytes, at);
  else for (let index = 0; index < length; index += 1) target[at + index] = bytes[index] as number;
});
