// The one mechanism for everything that clients hold and that can run out: leases, streams and sessions in the state
// machine, and connections and watches on each node.
import type { Owner } from "@raftkv/protocol/quotas";
import { textOf } from "../bytes/bytes.js";
import { splitLabel } from "../history/authors.js";

/** A user, or a client that has not logged in. A user goes by its name, so a deleted user is still known as a holder. */
export type Holder = `user ${string}` | `client ${string}`;

/** The reserve beyond a limit is this many times what counts as little. Root may go one such share further. */
const RESERVE_SHARES = 5;

/** @param name the name as the state machine stores it, with one character for each byte. */
export function userHolder(name: string): Holder {
  return `user ${name}`;
}

export function clientHolder(label: string): Holder {
  return `client ${label}`;
}

export function ownerOfHolder(holder: Holder): Owner {
  const rest = holder.slice(holder.indexOf(" ") + 1);
  if (holder.startsWith("user ")) return { user: textOf(rest), client: null, address: null };
  const { address, name } = splitLabel(rest);
  return { user: null, client: name, address };
}

/** Returns how many count as little: 2% of the limit, or up to 8 if the limit is small. */
function shareOf(limit: number): number {
  return Math.max(Math.ceil(limit / 50), Math.min(8, Math.ceil(limit / 4)));
}

/** Counts one kind of thing by holder. */
export class Holdings {
  readonly #counts = new Map<Holder, number>();

  of(holder: Holder): number {
    return this.#counts.get(holder) ?? 0;
  }

  add(holder: Holder, change: number): void {
    const count = this.of(holder) + change;
    if (count > 0) this.#counts.set(holder, count);
    else this.#counts.delete(holder);
  }

  /** The order differs between replicas. */
  all(): Iterable<readonly [holder: Holder, count: number]> {
    return this.#counts;
  }

  /** Visits every holder. */
  largest(): { readonly holder: Holder; readonly count: number } | null {
    let largest = null;
    for (const [holder, count] of this.#counts)
      if (count > (largest?.count ?? 0)) largest = { holder, count };
    return largest;
  }

  /**
   * Returns whether the holder may take one more, now that `total` are taken (F18). Beyond the limit lies a reserve for
   * those who hold little. A root that holds much gets only its first share, so that it cannot shut the others out.
   * @param pending how many the holder is about to take besides, which `total` does not include.
   */
  admits(holder: Holder | null, isRoot: boolean, total: number, limit: number, pending = 0): boolean {
    if (total + pending < limit) return true;
    const share = shareOf(limit);
    const holdsLittle = holder === null ? isRoot : this.of(holder) + pending < share;
    return total + pending < limit + share * ((holdsLittle ? RESERVE_SHARES : 0) + (isRoot ? 1 : 0));
  }
}

export type HoldingsView = Omit<Holdings, "add">;
