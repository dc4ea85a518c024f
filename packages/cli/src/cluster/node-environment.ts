import type { NodeOptions } from "@raftkv/node";

/**
 * Tunes the allocator of glibc 2.35 and later; other C libraries ignore the variable. A node accesses 100 MiB or more
 * of native memory at random, which is faster with 2 MiB pages. Most Linux distributions provide those pages only on
 * request ("madvise"). The fixed thresholds make a node return about 20 MiB of freed memory to the system.
 */
const ALLOCATOR =
  "glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=1048576:glibc.malloc.trim_threshold=262144";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the environment for a node process: `env` plus the allocator settings. */
export function nodeEnvironment(env: Environment): Environment {
  const { GLIBC_TUNABLES: own = "" } = env;
  // The user's tunables go last, because the last value of a tunable wins.
  return { ...env, GLIBC_TUNABLES: own === "" ? ALLOCATOR : `${ALLOCATOR}:${own}` };
}

/** The expected reader of `node.log`, which decides the log style if the node's settings do not. */
export type LogReader = "person" | "program";

/** Selects text logs for a human reader, unless the user chose a style. By default a node logs JSON to files. */
export function withLogStyle(
  env: Environment,
  { logStyle = "auto" }: Pick<NodeOptions, "logStyle">,
  reader: LogReader,
): Environment {
  return logStyle === "auto" && reader === "person" ? { ...env, RAFTKV_LOG_STYLE: "text" } : env;
}
