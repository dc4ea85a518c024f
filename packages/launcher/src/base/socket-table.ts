// Tells which process owns a TCP socket. Only Linux knows that (proc_net(5)), so elsewhere the lists are empty.
import { readFileSync, readdirSync, readlinkSync } from "node:fs";
import { orNull } from "./process-table.js";

export interface SocketRow {
  readonly localPort: number;
  readonly remotePort: number;
  readonly isListening: boolean;
  /** It is "0" for a socket that its process has closed. */
  readonly inode: string;
}

const portOf = (address: string): number => Number.parseInt(address.split(":")[1] ?? "", 16);

/** Lists the sockets of both families, since Java and gRPC reach an IPv4 address through an IPv6 socket. */
export function socketTable(): SocketRow[] {
  const lines = ["tcp", "tcp6"].flatMap(
    (name) => orNull(() => readFileSync(`/proc/net/${name}`, "latin1").split("\n").slice(1, -1)) ?? [],
  );
  return lines.map((line) => {
    const [, local = "", remote = "", state, , , , , , inode = "0"] = line.trim().split(/\s+/);
    return { localPort: portOf(local), remotePort: portOf(remote), isListening: state === "0A", inode };
  });
}

/** Lists the inodes of the sockets that a process holds. */
export function socketsOf(pid: number): string[] {
  const fds = orNull(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  const targets = fds.map((fd) => orNull(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? "");
  return targets.flatMap((target) => /^socket:\[(\d+)]$/.exec(target)?.[1] ?? []);
}
