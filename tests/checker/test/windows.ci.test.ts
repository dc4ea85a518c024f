// The checker rejects a whole history if a slice of it is not linearizable from an unknown initial state. That is sound
// only if no slice of a linearizable history is ever rejected.

import { assert } from "chai";
import { describeOperation, kvModel, registerModel, stringModel } from "@raftkv/checker";
import type { Model, Operation } from "@raftkv/checker";
import { Random, byTier, seed as firstSeed } from "@raftkv/kit";
import { searchPart, windows } from "../dist/decide.js";
import { cutAt, cutBefore } from "../dist/weaken.js";
import { generate, kvReference, registerReference, stringReference } from "./support/generate.js";
import type { Reference } from "./support/generate.js";

const HISTORIES = Number(process.env["RAFTKV_HISTORIES"] ?? byTier(100, 500));
const FIRST_SEED = firstSeed();
const LIMIT = { steps: 200_000, configurations: 100_000 };

/** Yields all windows of three sizes, and four slices between random times. */
function* slicesOf<O extends Operation>(history: readonly O[], random: Random): Generator<readonly O[]> {
  for (const size of [2, 4, 12]) for (const { operations } of windows(history, size)) yield operations;
  // Each operation takes two times: one for its call and one for its return.
  const randomTime = (): number => random.below(2 * history.length);
  for (let count = 0; count < 4; count += 1) {
    const withoutEnd = cutAt(history, randomTime());
    yield cutBefore(withoutEnd, randomTime());
  }
}

/** The histories come from a reference, which is a correct object, so they are linearizable. */
function itAcceptsAllSlices<O extends Operation, State>(
  name: string,
  model: Model<O, State>,
  newReference: () => (key: string) => Reference,
): void {
  it(`never reports a violation: ${name} (${HISTORIES} histories, seeds from ${FIRST_SEED})`, () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + HISTORIES; seed += 1) {
      const random = new Random(seed);
      const shape = { operations: 30, processes: 2 + random.below(5), keys: 1, unknown: 0.2, fail: 0 };
      const history = generate(random, shape, newReference()) as unknown as O[];
      for (const operations of slicesOf(history, random)) {
        const { verdict } = searchPart({ operations, isFromStart: false }, model, LIMIT);
        if (verdict !== "not linearizable") continue;
        const slice = operations.map(describeOperation).join("\n");
        assert.fail(`a part of a possible history is refused:\n${slice}\nseed ${seed}`);
      }
    }
  });
}

describe("searchPart on slices of a linearizable history", () => {
  itAcceptsAllSlices("register, few values", registerModel, () => registerReference(3));
  itAcceptsAllSlices("register, every value once", registerModel, () => registerReference(null));
  itAcceptsAllSlices("kv without revisions", kvModel, () => kvReference(3, false));
  itAcceptsAllSlices("kv with revisions", kvModel, () => kvReference(3, true));
  itAcceptsAllSlices("strings, few pieces", stringModel, () => stringReference(5, true));
  itAcceptsAllSlices("strings, every piece once", stringModel, () => stringReference(null, true));
});
