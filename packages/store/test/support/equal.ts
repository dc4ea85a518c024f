import { isDeepStrictEqual } from "node:util";
import { expect } from "chai";

/**
 * Asserts as `expect(found, message).to.deep.equal(expected)` does. Chai compares buffers byte by byte in JavaScript,
 * so it is asked only when Node.js finds a difference, for its verdict and its diff.
 */
export function expectEqual(found: unknown, expected: unknown, message?: string): void {
  if (!isDeepStrictEqual(found, expected)) expect(found, message).to.deep.equal(expected);
}
