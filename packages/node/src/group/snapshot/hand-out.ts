import { encodeAbout } from "@raftkv/store";
import { clearTimeout, delay as pause, performance, setTimeout, type Timer } from "@raftkv/protocol/timers";
import type { SaveOptions } from "./save.js";

/** Consumes one piece of a snapshot file, and resolves when the consumer is ready for the next piece. */
export type TakePiece = (bytes: Uint8Array) => Promise<void>;

/**
 * Passes a snapshot to `take` piece by piece, in the file format of `raftkv snapshot save`.
 * @throws if `take` or the store throws, or a piece is not consumed within `idleMs`.
 */
export async function handOut(
  { about, bandwidth, idleMs, reader }: SaveOptions,
  take: TakePiece,
): Promise<void> {
  try {
    await within(idleMs, take(encodeAbout(about)));
    for (let number = 0; ; number += 1) {
      const bytes = await reader.chunk(number);
      if (bytes === null) return;
      reader.release(number + 1);
      const waitMs = bandwidth.take(bytes.length, performance.now());
      if (waitMs > 0) await pause(waitMs, { ref: false });
      await within(idleMs, take(bytes));
    }
  } finally {
    await reader.close().catch(() => undefined);
  }
}

async function within(ms: number, taken: Promise<void>): Promise<void> {
  let timer: Timer | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`the snapshot's receiver read nothing for ${ms} ms`)), ms);
    timer.unref();
  });
  try {
    await Promise.race([taken, late]);
  } finally {
    clearTimeout(timer);
  }
}
