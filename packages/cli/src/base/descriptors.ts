import { existsSync, lstatSync, readdirSync, readlinkSync } from "node:fs";

const OWN = "/proc/self/fd/";

/**
 * Lists the descriptors that the caller has passed, and must run before anything else is opened. Node.js marks them
 * close-on-exec like its own, which are event descriptors and, after the first of those, both ends of some pipes.
 */
export function inheritedDescriptors(): number[] {
  const open = (existsSync(OWN) ? readdirSync(OWN) : [])
    .filter((name) => existsSync(OWN + name))
    .map((name) => ({ fd: Number(name), to: readlinkSync(OWN + name), mode: lstatSync(OWN + name).mode }));
  const events = open.filter(({ to }) => to.startsWith("anon_inode:")).map(({ fd }) => fd);
  const pipes = open.filter(({ fd, to }) => to.startsWith("pipe:") && fd > Math.min(...events));
  const pairs = pipes.filter(({ mode, to }) => pipes.some((end) => end.to === to && end.mode !== mode));
  const own = [...events, ...pairs.map(({ fd }) => fd), (process.channel as { fd?: number } | undefined)?.fd];
  return open.map(({ fd }) => fd).filter((fd) => !own.includes(fd));
}
