// Reports who holds what, for `top --clients`, the console, the metrics and the findings.
import { Holdings, ownerOfHolder, userHolder } from "@raftkv/fsm";
import type { Holder, HoldingsView } from "@raftkv/fsm";
import { HELD_KINDS, byHoldings } from "@raftkv/protocol";
import type { HeldKind, HolderRow, QuotaStatus } from "@raftkv/protocol";
import type { Holders } from "./holders.js";
import type { NearLimit } from "./limit-findings.js";

/** A limit is reported once this much of it is used, as in contrib/prometheus/alerts.yaml. */
const NEAR_RATIO = 0.8;
/** A report lists this many of the largest holders of each kind. */
const ROWS_MAX = 200;

/** What one member knows: its own connections and watches, and the cluster's sessions, leases and streams. */
export interface HoldersReport {
  readonly holders: readonly HolderRow[];
  readonly nearLimits: readonly NearLimit[];
}

function holdingsOf(holders: Holders, kind: NearLimit["kind"] | HeldKind): HoldingsView {
  if (kind === "connections" || kind === "watches") return holders[kind];
  if (kind !== "keptBytes") return holders.machine?.sharing.held(kind).holdings ?? new Holdings();
  const bytes = new Holdings();
  for (const { kept, tenant } of holders.seats.values())
    if (tenant !== null) bytes.add(tenant.holder, kept.bytes);
  return bytes;
}

function nameOf(holder: Holder): string {
  const { address, client, user } = ownerOfHolder(holder);
  return user ?? `${client}, ${address}`;
}

function largestOf(holdings: HoldingsView, count: number): (readonly [Holder, number])[] {
  return [...holdings.all()].sort((one, other) => other[1] - one[1]).slice(0, count);
}

export function sharedLimits({ address, machine }: Holders): Pick<NearLimit, "kind" | "used" | "limit">[] {
  const replicated = (["sessions", "leases", "streams"] as const).flatMap((kind) => {
    const held = machine?.sharing.held(kind);
    return held === undefined ? [] : { kind, used: held.total, limit: held.limit };
  });
  return [
    { kind: "connections", used: address.placed, limit: address.limits.connections },
    { kind: "keptBytes", used: address.kept.bytes, limit: address.kept.bytesMax },
    ...replicated,
  ];
}

/** The result names holders, which only root may see (A10). */
export function nearLimits(holders: Holders): NearLimit[] {
  return sharedLimits(holders)
    .filter(({ limit, used }) => used > 0 && used >= NEAR_RATIO * limit)
    .map((near) => {
      const holdings = holdingsOf(holders, near.kind);
      const largest = holdings.largest();
      const named = { ...near, holder: largest && nameOf(largest.holder), held: largest?.count ?? 0 };
      if (near.kind === "connections" || near.kind === "keptBytes") return named;
      const unowned = [...holdings.all()].reduce((rest, [, count]) => rest - count, near.used);
      return unowned > 0 ? { ...named, unowned } : named;
    });
}

/** Returns the `count` largest holders of each kind, largest first. */
export function largestHolders(holders: Holders, count: number) {
  return [...HELD_KINDS, "keptBytes" as const].flatMap((kind) =>
    largestOf(holdingsOf(holders, kind), count).map(([holder, held], at) => ({
      kind,
      rank: at + 1,
      holder: nameOf(holder),
      held,
    })),
  );
}

/** Returns the `count` fullest quotas of each kind but the rates, with the used part. A quota of 0 is full. */
export function fullestQuotas(holders: Holders, count: number) {
  const quotas = holders.machine?.sharing.quotas() ?? [];
  return (["connections", "watches", "leases", "streams", "keys", "bytes"] as const).flatMap((kind) =>
    quotas
      .flatMap(({ limits: { [kind]: limit }, name, used }) => {
        if (limit === undefined) return [];
        const use = used[kind] ?? holdingsOf(holders, kind as HeldKind).of(userHolder(name));
        return { kind, holder: Buffer.from(name, "latin1").toString(), held: limit === 0 ? 1 : use / limit };
      })
      .sort((one, other) => other.held - one.held)
      .slice(0, count)
      .map((quota, at) => ({ ...quota, rank: at + 1 })),
  );
}

export function holdersReport(holders: Holders): HoldersReport {
  const listed = HELD_KINDS.flatMap((kind) => largestOf(holdingsOf(holders, kind), ROWS_MAX));
  // A user may fill its quota with less than the largest holders have.
  const limited = (holders.machine?.sharing.quotas() ?? [])
    .filter(({ limits }) => (limits.connections ?? limits.watches) !== undefined)
    .map(({ name }) => userHolder(name))
    .filter((holder) => holders.connections.of(holder) + holders.watches.of(holder) > 0);
  const rows = [...new Set([...new Map(listed).keys(), ...limited])].map((holder): HolderRow => {
    const { address, client: name, user } = ownerOfHolder(holder);
    const counts = HELD_KINDS.map((kind) => [kind, holdingsOf(holders, kind).of(holder)]);
    return { user, name, address, ...(Object.fromEntries(counts) as Record<HeldKind, number>) };
  });
  return { holders: rows.sort(byHoldings), nearLimits: nearLimits(holders) };
}

/** A quota on connections or watches holds at each member, so its use is that at the fullest one in `rows`. */
export function withFullestUse(quota: QuotaStatus, rows: readonly HolderRow[]): QuotaStatus {
  const kinds = (["connections", "watches"] as const).filter((kind) => quota.limits[kind] !== undefined);
  const { user } = ownerOfHolder(userHolder(quota.name));
  const own = kinds.length === 0 ? [] : rows.filter((row) => row.user === user);
  const counts = kinds.map((kind) => [kind, Math.max(0, ...own.map((row) => row[kind]))] as const);
  return { ...quota, used: { ...quota.used, ...Object.fromEntries(counts) } };
}
