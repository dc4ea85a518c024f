import { isIP } from "node:net";
import { NameBook } from "@raftkv/protocol/internal/names";
import { ADDRESSES_FILE, readAddresses, saveAddresses } from "../data-dir/records/addresses-file.js";
import type { Logger } from "../log-lines/logger.js";
import { ownAddresses } from "./own-addresses.js";
import { parseHostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";

/** A name in trouble is looked up this often even while its member is connected, so that the report ends with it. */
const RECHECK_MS = 5_000;

type Members = () => readonly { readonly name: string; readonly peer: string }[];

/** A member whose host name cannot be looked up, or only slowly. */
export interface LookupTrouble {
  /** The member's name. */
  readonly member: string;
  /** What is wrong with the lookup. */
  readonly reason: string;
}

/** Returns the host name in an address, or null if it has an IP address or is invalid. */
export function hostNameIn(address: string): string | null {
  const host = parseHostPort(address)?.host;
  return host === undefined || isIP(host) !== 0 ? null : host;
}

/** The members' host names. The addresses that have worked outlast a restart, so that it needs no name server (C25). */
export class MemberNames extends NameBook {
  readonly #dataDir: string;
  /** The names on which this node listens are remembered too. */
  readonly #ownHosts: readonly string[];
  readonly #members: Members;
  readonly #logger: Pick<Logger, "debug">;
  #saved: Map<string, string>;
  #recheckAtMs = 0;

  constructor(options: NodeOptions, members: Members, logger: Pick<Logger, "debug">) {
    super();
    const { dataDir } = options;
    const own = ownAddresses(options);
    this.#ownHosts = own.map(({ host }) => host);
    this.#dataDir = dataDir;
    this.#members = members;
    this.#logger = logger;
    this.#saved = readAddresses(dataDir);
    for (const [host, address] of this.#saved) super.worked(host, address);
    for (const { host, ip } of own) if (ip !== undefined) this.worked(host, ip);
  }

  override worked(host: string, address: string): void {
    super.worked(host, address);
    if (this.#saved.get(host) === address) return;
    const inUse = [...this.#ownHosts, ...this.#members().map(({ peer }) => hostNameIn(peer))];
    this.#saved = new Map([...this.#saved].filter(([name]) => inUse.includes(name))).set(host, address);
    try {
      saveAddresses(this.#dataDir, this.#saved);
    } catch (error) {
      // A full disk must not cost the connection. The next one tries again.
      this.#saved.delete(host);
      this.#logger.debug(`${ADDRESSES_FILE} was not written: ${(error as Error).message}`);
    }
  }

  get troubles(): LookupTrouble[] {
    return this.#members().flatMap(({ name, peer }) => {
      const reason = this.troubleWith(hostNameIn(peer) ?? "");
      return reason === null ? [] : { member: name, reason };
    });
  }

  tick(nowMs: number): void {
    if (nowMs < this.#recheckAtMs) return;
    this.#recheckAtMs = nowMs + RECHECK_MS;
    for (const { peer } of this.#members()) {
      const host = hostNameIn(peer) ?? "";
      if (this.troubleWith(host) !== null) this.find(host).catch(() => undefined);
    }
  }
}
