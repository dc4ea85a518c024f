import { readFileSync, readdirSync, readlinkSync } from "node:fs";
import { createServer } from "node:net";
import { CliError, EXIT } from "@raftkv/base/command";
import { splitAddress } from "../base/address.js";
import type { AddressParts } from "../base/address.js";
import { commandLineOf } from "../cluster-dir/process.js";

/** The value of the state column in /proc/net/tcp for a listening socket. */
const LISTEN_STATE = "0A";
const COMMAND_CHARACTERS_MAX = 40;
const FREE_PORT_TRIES = 50;
/**
 * Free ports are picked from this range. It is below Linux's ephemeral ports, so an outgoing connection cannot take a
 * port before the node binds it. It is also below the range of `freePorts` in @raftkv/node, so tests do not take the
 * ports of a stopped cluster.
 */
const FREE_PORT_FROM = 14_000;
const FREE_PORT_TO = 20_000;

/** Tries to listen on the address. Returns null on success, or the errno name. */
export function listenFault({ host, port }: AddressParts): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(null)));
  });
}

/** Returns the inodes of the sockets that listen on the port. The set is empty on a system without /proc. */
function listeningInodes(port: number): Set<string> {
  const inodes = new Set<string>();
  for (const path of ["/proc/net/tcp", "/proc/net/tcp6"]) {
    let table: string;
    try {
      table = readFileSync(path, "utf8");
    } catch {
      continue;
    }
    for (const line of table.split("\n").slice(1)) {
      // Columns 2, 4 and 10 are the local ADDRESS:PORT in hexadecimal, the state and the inode.
      const [, local = "", , state, , , , , , inode = "0"] = line.trim().split(/\s+/);
      if (state === LISTEN_STATE && Number.parseInt(local.split(":")[1] ?? "", 16) === port)
        inodes.add(inode);
    }
  }
  return inodes;
}

function holdsSocket(pid: string, inodes: ReadonlySet<string>): boolean {
  try {
    return readdirSync(`/proc/${pid}/fd`).some((fd) => {
      try {
        const inode = /^socket:\[(\d+)\]$/.exec(readlinkSync(`/proc/${pid}/fd/${fd}`))?.[1];
        return inode !== undefined && inodes.has(inode);
      } catch {
        return false;
      }
    });
  } catch {
    return false;
  }
}

/** Shortens a command line for a message by removing directory names and truncating the rest. */
function shortCommand(command: string): string {
  const names = command.replaceAll(/(^| )\/\S*\/(?=\S)/g, "$1");
  return names.length <= COMMAND_CHARACTERS_MAX ? names : `${names.slice(0, COMMAND_CHARACTERS_MAX)} …`;
}

/** Describes the process that listens on the port, as in `pid 4711 (node server.js)`. Returns null if unknown. */
export function portHolder(port: number): string | null {
  const inodes = listeningInodes(port);
  if (inodes.size === 0) return null;
  const pid = readdirSync("/proc").find((name) => /^\d+$/.test(name) && holdsSocket(name, inodes));
  if (pid === undefined) return null;
  const command = commandLineOf(Number(pid));
  const [, directory, name] = / node start --data-dir (.+)\/(n\d) --name \2 /s.exec(command ?? "") ?? [];
  if (directory !== undefined) return `pid ${pid} (${name} of the cluster in ${directory})`;
  return command === null ? `pid ${pid}` : `pid ${pid} (${shortCommand(command)})`;
}

export interface WantedPort {
  readonly address: string;
  readonly purpose: string;
}

/** @throws {CliError} PORT_IN_USE, with one line for each unavailable port, followed by `remedy`. */
export async function requireFreePorts(wanted: readonly WantedPort[], remedy: string): Promise<void> {
  const problems: string[] = [];
  for (const { address, purpose } of wanted) {
    const parts = splitAddress(address);
    const fault = parts === null ? "EINVAL" : await listenFault(parts);
    if (fault === null) continue;
    const holder = parts !== null && fault === "EADDRINUSE" ? portHolder(parts.port) : null;
    const why =
      fault === "EADDRINUSE" ? `is in use${holder === null ? "" : ` by ${holder}`}` : `fails with ${fault}`;
    problems.push(`port ${address} (${purpose}) ${why}`);
  }
  if (problems.length > 0) throw new CliError("PORT_IN_USE", EXIT.usage, [...problems, remedy].join("\n"));
}

/** Returns the first of `count` consecutive free ports outside `avoid`. The ports are not reserved. */
export async function findFreePorts(
  host: string,
  count: number,
  avoid: ReadonlySet<number>,
): Promise<number> {
  for (let round = 0; round < FREE_PORT_TRIES; round++) {
    const first = FREE_PORT_FROM + Math.floor(Math.random() * (FREE_PORT_TO - FREE_PORT_FROM - count));
    const ports = Array.from({ length: count }, (_, offset) => first + offset);
    if (ports.some((port) => avoid.has(port))) continue;
    const faults = await Promise.all(ports.map((port) => listenFault({ host, port })));
    if (faults.every((fault) => fault === null)) return first;
  }
  throw new CliError("PORT_IN_USE", EXIT.usage, `no ${count} consecutive ports are free on ${host}`);
}
