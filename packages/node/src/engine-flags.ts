import { setFlagsFromString } from "node:v8";

/**
 * V8 runs a full collection once the heap has grown by this percentage. A node's heap is small, but its buffers count
 * too, so by default V8 would collect every second under load, using a sixth of a follower's CPU.
 */
const COLLECTOR_FLAGS = ["--heap-growing-percent=300"];
/**
 * Raises V8's inlining budget per function (to four times the default) and per callee (to twice the default). A put
 * runs through about a hundred small functions, many of which cost less than the call itself.
 */
const COMPILER_FLAGS = ["--max-inlined-bytecode-size-cumulative=4000", "--max-inlined-bytecode-size=1000"];
/**
 * Node.js 20 has only one optimizing compiler, which is slow and starts late: code that runs once for each batch stays
 * unoptimized for most of a minute under load. These flags make it start four times as early, and keep it from
 * compiling each loop twice. Later versions lack the first flag, and would complain of it.
 */
const NODE_20_FLAGS = ["--interrupt-budget=16000", "--no-turbo-loop-peeling"];

/** Tunes V8 for a process that is only a node. */
export function tuneEngine(): void {
  const ofVersion = process.versions.node.startsWith("20.") ? NODE_20_FLAGS : [];
  for (const flag of [...COLLECTOR_FLAGS, ...COMPILER_FLAGS, ...ofVersion]) setFlagsFromString(flag);
}
