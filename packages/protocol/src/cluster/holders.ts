// A "holder" is a user, or without users a client's name and address.

export const HELD_KINDS = ["connections", "sessions", "watches", "leases", "streams"] as const;
export type HeldKind = (typeof HELD_KINDS)[number];

/** Either the user, or the name and the address, are null. */
export interface HolderRow extends Readonly<Record<HeldKind, number>> {
  readonly user: string | null;
  readonly name: string | null;
  readonly address: string | null;
}

/** Joins the rows of several members. Each has its own connections and watches, but all report the rest. */
export function holdersTogether(rows: readonly HolderRow[]): HolderRow[] {
  const joined = new Map<string, HolderRow>();
  for (const row of rows) {
    const key = JSON.stringify([row.user, row.name, row.address]);
    const sum = { ...row };
    const earlier = joined.get(key);
    for (const kind of HELD_KINDS) {
      const count = earlier?.[kind] ?? 0;
      sum[kind] =
        kind === "connections" || kind === "watches" ? count + row[kind] : Math.max(count, row[kind]);
    }
    joined.set(key, sum);
  }
  return [...joined.values()].sort(byHoldings);
}

export function byHoldings(one: HolderRow, other: HolderRow): number {
  return HELD_KINDS.reduce((difference, kind) => difference + other[kind] - one[kind], 0);
}
