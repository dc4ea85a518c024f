import type { Refused } from "@raftkv/fsm";

/** Thrown to leave a command half way: its copy of the keys goes with it. */
export class Refusal extends Error {
  readonly result: Refused;

  constructor(result: Refused) {
    super(result.code);
    this.result = result;
  }
}

/** `name` and `fence` are those of the stream that it is about. */
export function refuse(
  code: Refused["code"],
  facts: Refused["facts"] = {},
  name: Uint8Array | null = null,
  fence: Uint8Array = Buffer.alloc(0),
): never {
  throw new Refusal({ kind: "refused", code, facts, ...(name === null ? {} : { stream: { name, fence } }) });
}
