import { isIP } from "node:net";
import { parseMembers } from "@raftkv/node/configuration";
import { isLoopback, isWildcard, splitAddress } from "@raftkv/launcher";
import { usageError } from "@raftkv/base/command";

/** A member of the cluster, and the machine that runs it. An IPv6 host has no brackets here. */
export interface Machine {
  readonly name: string;
  readonly host: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly witness: boolean;
  /** Is set only while the member's settings are first written. */
  readonly leaderPriority?: number | undefined;
}

const FIRST_CLIENT_PORT = 7401;
/** The default peer port is this far above the client port. */
const PEER_PORT_OFFSET = 100;
const PORT_MAX = 65_535;

const NAME = /^[A-Za-z0-9][\w.-]{0,63}$/;
const MACHINE = /^(?<name>[^=]*)=(?:https?:\/\/)?(?<place>.*?)(?<witness>\/witness)?\/?$/i;
const PLACE = /^(?<host>\[.*\]|[^:]*)(?::(?<client>\d+)(?::(?<peer>\d+))?)?$/;
const FORMS = "NAME=HOST, NAME=HOST:PORT or NAME=HOST:PORT:PEER_PORT, as in n1=10.0.0.1 or n1=[fd00::1]:7401";

export function addressOf(host: string, port: number): string {
  return isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns the member's entry in `--initial-cluster`. */
export function peerEntry({ host, name, peerPort, witness }: Machine): string {
  return `${name}=${addressOf(host, peerPort)}${witness ? "/witness" : ""}`;
}

/** Returns the text that `parseMachines` reads as this machine. */
export function formatMachine({ clientPort, host, name, peerPort, witness }: Machine): string {
  return `${name}=${addressOf(host, clientPort)}:${peerPort}${witness ? "/witness" : ""}`;
}

export function isLocal({ host, clientPort }: Machine): boolean {
  return isLoopback(addressOf(host, clientPort));
}

/** Splits a list at commas and white space. */
export function wordsOf(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter((word) => word !== "");
}

/** Checks a name that becomes the name of a folder. @throws {CliError} USAGE. */
export function checkName(name: string): void {
  if (NAME.test(name)) return;
  throw usageError(
    `the name "${name}" must be 1 to 64 letters, digits, dots, dashes or underscores, beginning with a letter or a digit`,
  );
}

/** Returns a host as clients spell it: in lower case, in ASCII and without a final dot. @throws {CliError} USAGE. */
export function parseHost(typed: string): string {
  const address = addressOf(typed.replace(/\.$/, ""), FIRST_CLIENT_PORT);
  const host = splitAddress(address)?.host ?? "";
  // The URL parser reads `10.1` and `010.0.0.1` as IPv4 addresses that the user is unlikely to mean.
  const isMisread = isIP(host) === 4 && host !== typed;
  if (isWildcard(address)) throw usageError(`the host ${typed} must be one that others can connect to`);
  // An IPv6 address with a zone is refused, because the zone means something on one machine only.
  if (isMisread || host.includes("%") || parseMembers(`n=${addressOf(host, FIRST_CLIENT_PORT)}`) === null)
    throw usageError(`the host "${typed}" must be a host name, an IPv4 address or an IPv6 address`);
  return host;
}

export function parseMachine(word: string, earlierMachines: readonly Machine[]): Machine {
  const { name = "", place = "", witness } = MACHINE.exec(word)?.groups ?? {};
  const parts = isIP(place) === 6 ? { host: place } : PLACE.exec(place)?.groups;
  if (place === "" || parts === undefined) throw usageError(`"${word}" must be ${FORMS}`);
  checkName(name);
  const { host: typedHost = "", client, peer }: Partial<Record<string, string>> = parts;
  const host = parseHost(typedHost);
  const neighbors = earlierMachines.filter((other) => other.host === host);
  const usedPorts = neighbors.flatMap((other) => [other.clientPort, other.peerPort]);
  // Members that share a host get consecutive ports, so that a cluster can be tried on one machine.
  let freePort = FIRST_CLIENT_PORT;
  while (usedPorts.includes(freePort) || usedPorts.includes(freePort + PEER_PORT_OFFSET)) freePort += 1;
  const clientPort = Number(client ?? freePort);
  const peerPort = Number(peer ?? clientPort + PEER_PORT_OFFSET);
  for (const port of [clientPort, peerPort]) {
    if (port < 1 || port > PORT_MAX)
      throw usageError(`${word} needs port ${port}, but ports are 1 to ${PORT_MAX}`);
    if (usedPorts.includes(port))
      throw usageError(`${word} needs port ${port}, which is already in the list`);
    usedPorts.push(port);
  }
  // Some file systems ignore case, so `n1` and `N1` could share a folder.
  if (earlierMachines.some((other) => other.name.toLowerCase() === name.toLowerCase()))
    throw usageError(`the name ${name} is given twice`);
  return { name, host, clientPort, peerPort, witness: witness !== undefined };
}

/** Parses a list of machines that are to form a cluster with `currentMembers`. @throws {CliError} USAGE. */
export function parseMachines(text: string, currentMembers: readonly Machine[] = []): readonly Machine[] {
  const machines = [...currentMembers];
  for (const word of wordsOf(text)) machines.push(parseMachine(word, machines));
  if (machines.length === currentMembers.length) throw usageError(`no member is given: write ${FORMS}`);
  const localMachine = machines.find(isLocal);
  if (localMachine !== undefined && !machines.every(isLocal))
    throw usageError(
      `${localMachine.name} is on ${localMachine.host}, which the members on other machines cannot reach`,
    );
  if (parseMembers(machines.map(peerEntry).join()) === null)
    throw usageError("a cluster has at most 32 members, and fewer than half of them may be witnesses");
  return machines.slice(currentMembers.length);
}
