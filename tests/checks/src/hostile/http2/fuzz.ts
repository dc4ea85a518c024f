import type { Random } from "@raftkv/kit";
import type { Target } from "../raw-socket.js";
import { RandomFrames } from "./random-frames.js";
import { ACK, RawHttp2, TYPE, frame, word } from "./raw-http2.js";

const AT_ONCE = 8;
const STEPS_OF_CONNECTION = 256;
const STEPS_PER_PING = 8;
const PING_MARK = 0x66757a7a;
const END_MS = 30_000;

export interface FuzzCounts {
  /** The number of frames that the node certainly read, because it answered a later ping. Pings are not counted. */
  frames: number;
  connections: number;
  /** Counts how the connections ended, along with any `FAULTS`. */
  readonly ends: Map<string, number>;
}

export const FAULTS = {
  bug: "calls that failed by a bug",
  internal: "GOAWAY 2",
  hung: "never ended",
} as const;

/** Sends random frames over successive connections until `counts.frames` reaches `frames`. */
export async function fuzz(
  target: Target,
  frames: number,
  random: Random,
  counts: FuzzCounts,
): Promise<void> {
  const count = (end: string): void => void counts.ends.set(end, (counts.ends.get(end) ?? 0) + 1);
  const one = async (): Promise<void> => {
    while (counts.frames < frames) {
      const client = new RawHttp2(target);
      const bytes = script(new RandomFrames(random));
      let read = 0;
      client.onFrame = (type, flags, payload) => {
        if (type === TYPE.headers && payload.includes("failed in the server")) count(FAULTS.bug);
        if (type === TYPE.ping && flags === ACK && payload.readUInt32BE(0) === PING_MARK)
          read = payload.readUInt32BE(4);
      };
      const cut = random.below(bytes.length);
      await client.write(bytes.subarray(0, cut));
      client.socket.end(bytes.subarray(cut));
      const timer = setTimeout(() => {
        count(FAULTS.hung);
        client.socket.destroy();
      }, END_MS);
      count(await client.ended);
      clearTimeout(timer);
      // A frame with a damaged length may swallow part of a ping, so implausible counts are ignored.
      counts.frames += read <= 2 * STEPS_OF_CONNECTION ? read : 0;
      counts.connections += 1;
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, one));
}

function script(random: RandomFrames): Buffer {
  const all: Buffer[] = [];
  let frames = 0;
  for (let step = 1; step <= STEPS_OF_CONNECTION; step++) {
    const next = random.next();
    all.push(...next);
    frames += next.length;
    if (step % STEPS_PER_PING === 0)
      all.push(frame(TYPE.ping, 0, 0, Buffer.concat([word(PING_MARK), word(frames)])));
  }
  return Buffer.concat(all);
}
