import { Reads } from "../../dist/native/reads/reads.js";
import { ReadPath } from "../../dist/service/reads/read-path.js";

/** Builds the native reads and their read path from one object of fakes. */
export function readsOver(options: object): { reads: Reads; readPath: ReadPath } {
  const readPath = new ReadPath({ waitingMax: 100, ...options } as never);
  return { reads: new Reads({ readPath, ...options } as never), readPath };
}
