import { constants, readFileSync, readdirSync, readlinkSync } from "node:fs";
import type { SystemCall } from "@raftkv/kit/harness/strace";

const WRITES = new Set(["write", "writev", "pwrite64", "pwritev", "pwritev2"]);

export const isWrite = ({ name }: SystemCall): boolean => WRITES.has(name);

export const isLog = (path: string): boolean => /\/wal\/[^/]+\.wal$/.test(path);

/**
 * Returns whether the process opened its log with O_DSYNC, in which case every write is also a sync.
 * @throws if it has no segment open for writing, or if its segments differ in this flag.
 */
export function syncsWritesToLog(pid: number): boolean {
  const found = new Set<boolean>();
  for (const fd of readdirSync(`/proc/${pid}/fd`)) {
    const at = (kind: string): string => `/proc/${pid}/${kind}/${fd}`;
    let target: string;
    try {
      target = readlinkSync(at("fd"));
    } catch {
      // The descriptor was closed in the meantime.
      continue;
    }
    if (!isLog(target)) continue;
    const flags = Number.parseInt(
      /^flags:\s*(\d+)$/m.exec(readFileSync(at("fdinfo"), "utf8"))?.[1] ?? "0",
      8,
    );
    // Read-only descriptors are irrelevant.
    if ((flags & (constants.O_WRONLY | constants.O_RDWR)) === 0) continue;
    found.add((flags & constants.O_DSYNC) !== 0);
  }
  const [syncs] = found;
  if (syncs === undefined || found.size > 1)
    throw new Error(`process ${pid} has no log open, or two kinds of it`);
  return syncs;
}
