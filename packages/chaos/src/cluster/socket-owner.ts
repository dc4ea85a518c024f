import { readFileSync, readdirSync, readlinkSync } from "node:fs";
import type { Socket } from "node:net";

const hex = (port = 0): string => port.toString(16).toUpperCase().padStart(4, "0");

/** Returns `otherwise` if a process or its descriptor has just gone, or the system has no /proc. */
function tried<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch {
    return otherwise;
  }
}

/**
 * Returns whether one of these processes may have made the accepted connection. Only Linux tells (proc_net(5)). One
 * that is closed already has the inode 0 and no owner. It counts too, because a client dials more nodes than it keeps.
 */
export function isMadeBy(pids: readonly number[], { localPort, remotePort }: Socket): boolean {
  if (pids.length === 0) return false;
  const paths = pids.flatMap((pid) =>
    tried(() => readdirSync(`/proc/${pid}/fd`), []).map((fd) => `/proc/${pid}/fd/${fd}`),
  );
  const targets = paths.map((path) => tried(() => readlinkSync(path), ""));
  // Java and gRPC reach an IPv4 address through an IPv6 socket.
  const table = ["tcp", "tcp6"]
    .map((name) => tried(() => readFileSync(`/proc/net/${name}`, "latin1"), ""))
    .join("");
  // The inode is the seventh field after the two addresses.
  const inode = new RegExp(`:${hex(remotePort)} \\w+:${hex(localPort)}(?: +\\S+){6} +(\\d+)`).exec(
    table,
  )?.[1];
  return inode === "0" || targets.includes(`socket:[${inode}]`);
}
