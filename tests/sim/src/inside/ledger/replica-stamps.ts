// Reads a replica's stamps inside its process, so that followers and replicas that are cut off are judged too (F16).
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { HistoryPage } from "@raftkv/protocol";
import type { Ledger } from "./ledger.js";

const ALL_KEYS = { start: new Uint8Array(), end: null };

export interface ReadStamps {
  readonly name: string;
  /** The applied index at the start of the read. */
  readonly index: number;
  readonly pages: readonly HistoryPage[];
}

/** Returns null for a member without a replica. @throws {Error} the node or its store does not serve. */
export function readStamps(
  cluster: SimulatedCluster,
  ledger: Ledger,
  name: string,
): Promise<ReadStamps | null> {
  return cluster.inNode(name, async () => {
    const replica = ledger.replicaOf(cluster.machine(name));
    if (replica === undefined) return null;
    const { past, state, store } = replica;
    const { index } = store.applied;
    const pages: HistoryPage[] = [];
    for (let start: Uint8Array | null = ALL_KEYS.start; start !== null; start = pages.at(-1)?.next ?? null) {
      const span = { fromRevision: 1, toRevision: pages[0]?.revision ?? 0, limit: Infinity };
      const viewer = { user: state.users.named("root")?.number ?? 0, originMs: 0 };
      pages.push(await past.history({ range: { start, end: null }, ...span, isDeleted: false }, viewer));
    }
    return { name, index, pages };
  });
}

/** @throws {Error} a stamp differs from the model's, or a revision is missing. */
export function checkStamps({ last, stamps, steps }: Ledger, { index, name, pages }: ReadStamps): void {
  const summaries = pages.flatMap(({ revisions }) => revisions);
  for (const summary of summaries) stamps.check(name, summary, steps[index] ?? last, null);
  const listed = new Set(summaries.map(({ revision }) => revision));
  const { floor, revision: newest } = pages.at(-1) as HistoryPage;
  for (const [revision, stamped] of stamps.byRevision)
    if (revision <= newest && !listed.has(revision) && stamps.visible(stamped, ALL_KEYS, floor).length > 0)
      throw new Error(`${name} lacks revision ${revision} in its history from ${floor} to ${newest}`);
}
