import { existsSync, lstatSync, readdirSync, readlinkSync } from "node:fs";

const OWN = "/proc/self/fd/";
/** The C library opens such files for a moment, on any thread: its allocator reads `overcommit_memory`, for one. */
const KERNEL_SETTING = /^\/(?:proc\/sys\/vm|sys\/devices\/system\/cpu)\//;

/** Describes a descriptor, unless it has been closed since the listing, as the listing's own has. */
function ifOpen(name: string): { fd: number; to: string; mode: number }[] {
  try {
    return [{ fd: Number(name), to: readlinkSync(OWN + name), mode: lstatSync(OWN + name).mode }];
  } catch {
    return [];
  }
}

/**
 * Lists the descriptors that the caller has passed, and must run before anything else is opened. Node.js marks them
 * close-on-exec like its own, which are event descriptors and, after the first of those, both ends of some pipes.
 */
export function inheritedDescriptors(): number[] {
  const open = (existsSync(OWN) ? readdirSync(OWN) : [])
    .flatMap(ifOpen)
    .filter(({ to }) => !KERNEL_SETTING.test(to));
  const events = open.filter(({ to }) => to.startsWith("anon_inode:")).map(({ fd }) => fd);
  const pipes = open.filter(({ fd, to }) => to.startsWith("pipe:") && fd > Math.min(...events));
  const pairs = pipes.filter(({ mode, to }) => pipes.some((end) => end.to === to && end.mode !== mode));
  const own = [...events, ...pairs.map(({ fd }) => fd), (process.channel as { fd?: number } | undefined)?.fd];
  return open.map(({ fd }) => fd).filter((fd) => !own.includes(fd));
}
