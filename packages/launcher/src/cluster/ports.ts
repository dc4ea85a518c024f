import { createServer } from "node:net";
import { CliError, EXIT } from "@raftkv/base/command";
import { splitAddress } from "../base/address.js";
import type { AddressParts } from "../base/address.js";
import { processTable } from "../base/process-table.js";
import { socketTable, socketsOf } from "../base/socket-table.js";
import { commandLineOf } from "../cluster-dir/process.js";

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

/** Shortens a command line for a message by removing directory names and truncating the rest. */
function shortCommand(command: string): string {
  const names = command.replaceAll(/(^| )\/\S*\/(?=\S)/g, "$1");
  return names.length <= COMMAND_CHARACTERS_MAX ? names : `${names.slice(0, COMMAND_CHARACTERS_MAX)} …`;
}

/** Describes the process that listens on the port, as in `pid 4711 (node server.js)`. Returns null if unknown. */
export function portHolder(port: number): string | null {
  const socket = socketTable().find(({ isListening, localPort }) => isListening && localPort === port);
  const pid = socket && processTable().find((row) => socketsOf(row.pid).includes(socket.inode))?.pid;
  if (pid === undefined) return null;
  const command = commandLineOf(pid);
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
