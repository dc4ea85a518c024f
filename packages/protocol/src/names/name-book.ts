import type { LookupAddress } from "node:dns";
import { isIP } from "node:net";
import type { LookupFunction } from "node:net";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import { systemLookup } from "./system-lookup.js";

/** A lookup gets this long before the last known addresses are used instead. */
const PATIENCE_MS = 250;
/** A lookup that takes this long is reported. */
const SLOW_MS = 1_000;
/** An answer vouches for its addresses this long, which outlasts a lookup that meets two dead name servers. */
const VOUCHED_MS = 15_000;

interface Entry {
  /** The latest answer, or the address that has worked since. */
  addresses: LookupAddress[];
  pending: { readonly beganMs: number; readonly result: Promise<LookupAddress[]> } | null;
  /** The fault of the last lookup, or null. */
  trouble: string | null;
  wasSlow: boolean;
  /** When the last lookup ended with an answer, or -Infinity if it failed. */
  answeredAtMs: number;
}

/** Returns a `lookup` option for `net.connect` that answers with the result of `find`. */
export function lookupBy(find: (host: string) => Promise<LookupAddress[]> | LookupAddress[]): LookupFunction {
  const answer = async (...[host, { all }, done]: Parameters<LookupFunction>): Promise<void> => {
    const found = await Promise.resolve(find(host)).catch((error: Error) => error);
    if (!Array.isArray(found)) done(found, []);
    else if (all === true) done(null, found);
    else done(null, found[0]?.address ?? "", found[0]?.family);
  };
  return (...request) => void answer(...request);
}

/**
 * Turns the host names of one node or client into addresses, and remembers them for when lookups fail (C25). An outdated
 * address may have gone to a stranger, so whoever dials one that `isOnlyRemembered` must accept nobody new there.
 */
export class NameBook {
  readonly #entries = new Map<string, Entry>();

  /** Asks the resolver each time, so that a change of address is noticed. Rejects only if no address is known. */
  find(host: string): Promise<LookupAddress[]> {
    const entry = this.#entry(host);
    const { beganMs, result } = (entry.pending ??= this.#lookUp(host, entry));
    if (entry.addresses.length === 0) return result;
    return new Promise((resolve) => {
      const answer = (): void => {
        clearTimeout(timer);
        resolve(entry.addresses);
      };
      const timer = setTimeout(
        answer,
        entry.wasSlow ? 0 : Math.max(0, beganMs + PATIENCE_MS - performance.now()),
      );
      result.then(answer, answer);
    });
  }

  /** Is `find` as the `lookup` option of `net.connect`. */
  readonly lookup = lookupBy((host) => this.find(host));

  /** Notes the address at which the expected party has answered. */
  worked(host: string, address: string): void {
    this.#entry(host).addresses = [{ address, family: isIP(address) }];
  }

  /** Returns a clause on what is wrong with the name's lookups, or null if nothing is. */
  troubleWith(host: string): string | null {
    const { pending = null, trouble = null } = this.#entries.get(host) ?? {};
    const isLate = pending !== null && performance.now() - pending.beganMs >= SLOW_MS;
    return trouble ?? (isLate ? `the lookup of ${host} is not answered` : null);
  }

  /** Returns true unless a recent answer vouches for the name, and for all `dialled` addresses if they are given. */
  isOnlyRemembered(host: string, dialled: readonly LookupAddress[] | null = null): boolean {
    const entry = this.#entries.get(host);
    if (entry === undefined) return false;
    const isCurrent =
      dialled?.every((one) => entry.addresses.some(({ address }) => address === one.address)) ?? true;
    return !isCurrent || performance.now() - entry.answeredAtMs > VOUCHED_MS;
  }

  /** Whether a connection to the host has to wait for a lookup. */
  waitsFor(host: string): boolean {
    const entry = this.#entries.get(host);
    return entry?.addresses.length === 0 && entry.pending !== null;
  }

  #entry(host: string): Entry {
    const entry = this.#entries.get(host) ?? {
      addresses: [],
      pending: null,
      trouble: null,
      wasSlow: false,
      answeredAtMs: -Infinity,
    };
    this.#entries.set(host, entry);
    return entry;
  }

  #lookUp(host: string, entry: Entry): NonNullable<Entry["pending"]> {
    const beganMs = performance.now();
    const result = systemLookup(host, entry.wasSlow);
    const ended = (error: NodeJS.ErrnoException | null): void => {
      entry.pending = null;
      entry.answeredAtMs = error === null ? performance.now() : -Infinity;
      entry.wasSlow = performance.now() - beganMs >= SLOW_MS;
      if (error !== null) entry.trouble = `the lookup of ${host} fails (${error.code ?? error.message})`;
      else entry.trouble = entry.wasSlow ? `the lookup of ${host} takes more than a second` : null;
    };
    result.then((addresses) => {
      entry.addresses = addresses;
      return ended(null);
    }, ended);
    return { beganMs, result };
  }
}
