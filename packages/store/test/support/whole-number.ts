import { setFlagsFromString } from "node:v8";
import { runInThisContext } from "node:vm";

setFlagsFromString("--allow-natives-syntax");
const hasWholeElements = runInThisContext("(list) => %HasSmiElements(list)") as (
  list: readonly number[],
) => boolean;

/** Returns whether V8 stores the number as a small integer. As a double, it makes byte loops up to twice as slow. */
export function isWholeToV8(number: number): boolean {
  const list = Array.of(1);
  // A plain assignment would be compiled for the kinds of numbers that came before.
  Reflect.set(list, 0, number);
  return hasWholeElements(list);
}
