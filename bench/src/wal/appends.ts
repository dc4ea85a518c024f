import { LogWriter, encodeFrame, groupId, logIndex, term } from "raft-ts";
import type { Frame } from "raft-ts";

const GROUP = groupId(1);

export interface AppendShape {
  readonly entryBytes: number;
  readonly inFlight: number;
  readonly enableMemtable: boolean;
  readonly seconds: number;
}

function entryOf(index: number, body: Uint8Array): Frame {
  return encodeFrame({ group: GROUP, term: term(1), index: logIndex(index), kind: "command" }, body);
}

/**
 * Returns the entries per second with `inFlight` single-entry appends in flight.
 * Each append that becomes durable starts the next one.
 */
export async function measureAppends(dir: string, shape: AppendShape): Promise<number> {
  const { enableMemtable, entryBytes, inFlight, seconds } = shape;
  const log = await LogWriter.open({ dir, enableMemtable });
  const body = Buffer.alloc(entryBytes, "w");
  let index = 0;
  let done = 0;
  const begin = performance.now();
  const end = begin + seconds * 1000;
  await new Promise<void>((resolve, reject) => {
    let underWay = 0;
    const append = (): void => {
      index += 1;
      underWay += 1;
      const seq = log.append({ group: GROUP, hardState: null, base: null, entries: [entryOf(index, body)] });
      log.durability.wait(seq, (error) => {
        underWay -= 1;
        done += 1;
        if (error !== null) reject(error);
        else if (performance.now() < end) append();
        else if (underWay === 0) resolve();
      });
    };
    for (let i = 0; i < inFlight; i += 1) append();
  });
  const passed = (performance.now() - begin) / 1000;
  await log.close();
  return done / passed;
}
