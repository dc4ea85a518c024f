import type { NodeOptions } from "@raftkv/node";

/**
 * How glibc manages memory, from 2.35 on; others do not know it. What a node keeps there, 100 MiB and more, is looked up at random: with pages of 2 MiB the processor finds it sooner, where Linux leaves the
 * choice to programs ("madvise"), as most distributions do. With thresholds that stay where they are, and do not grow with what was freed, a node gives back what it needs no more: 20 MiB.
 */
const ALLOCATOR =
  "glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=1048576:glibc.malloc.trim_threshold=262144";

export type Environment = Readonly<Record<string, string | undefined>>;

/** What the process of a node finds in its environment: all that is in `env`, and what glibc reads before the process begins. */
export function nodeEnvironment(env: Environment): Environment {
  const { GLIBC_TUNABLES: own = "" } = env;
  // Of two settings for one thing the later one counts: the user's.
  return { ...env, GLIBC_TUNABLES: own === "" ? ALLOCATOR : `${ALLOCATOR}:${own}` };
}

/** Who is taken to read `node.log`, where the node's settings name no style. */
export type LogReader = "person" | "program";

/** By itself a node writes JSON to a file. A style that the user chose, by variable or in a file of settings, stays. */
export function withLogStyle(
  env: Environment,
  { logStyle = "auto" }: Pick<NodeOptions, "logStyle">,
  reader: LogReader,
): Environment {
  return logStyle === "auto" && reader === "person" ? { ...env, RAFTKV_LOG_STYLE: "text" } : env;
}
