import { setFlagsFromString } from "node:v8";

/**
 * V8 collects the whole heap once it has grown by so much. A node's heap is small, but its buffers count too, so by
 * default V8 would collect every second under load, with a sixth of a follower's CPU.
 */
const COLLECTOR_FLAGS = ["--heap-growing-percent=300"];
/**
 * V8 may inline so many bytes of bytecode into one function, in all and of one callee: four times and twice its defaults.
 * A put goes through some hundred small functions, and a call costs more than many of them do.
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
