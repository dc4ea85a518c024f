import { encodeAbout } from "@raftkv/store";
import type { SnapshotAbout } from "@raftkv/store";
import { delay as pause, nextTurn, performance } from "@raftkv/base/timers";
import type { Bandwidth } from "./bandwidth.js";
import type { Chunks } from "./transfer.js";

/**
 * Consumes one piece of a snapshot file, and resolves when the consumer is ready for the next piece. It must throw if
 * the consumer is gone or stalls, since an open snapshot keeps LevelDB from freeing space.
 */
export type TakePiece = (bytes: Uint8Array) => Promise<void>;

/** What a client may ask of its snapshot. */
export interface SaveWishes {
  readonly withStamps?: boolean;
  /** Lifts the bandwidth limit while no clients are active. */
  readonly asksAuto?: boolean;
}

export interface SaveOptions extends Pick<SaveWishes, "asksAuto"> {
  readonly about: SnapshotAbout;
  readonly reader: Chunks;
  readonly bandwidth: Pick<Bandwidth, "take">;
  /** Whether no clients are active. Without it, the limit always applies. */
  readonly isQuiet?: () => boolean;
}

/** Passes a snapshot to `take` in the file format of `raftkv snapshot save`. @throws if `take` or the store throws. */
export async function handOut(
  { about, asksAuto = false, bandwidth, isQuiet = () => false, reader }: SaveOptions,
  take: TakePiece,
): Promise<void> {
  try {
    await take(encodeAbout(about));
    for (let number = 0; ; number += 1) {
      const bytes = await reader.chunk(number);
      if (bytes === null) return;
      reader.release(number + 1);
      const waitMs = bandwidth.take(bytes.length, performance.now(), { asksAuto, isQuiet: isQuiet() });
      if (waitMs > 0) await pause(waitMs, { ref: false });
      // Chunks that come from memory and go to a fast reader would otherwise all be made in one turn (C5).
      else await nextTurn();
      await take(bytes);
    }
  } finally {
    await reader.close().catch(() => undefined);
  }
}
