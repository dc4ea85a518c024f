// The product calls these functions, through the patches in patches/probes.ts.
import type { Command, CommandResult, CommittedEntry, Refused, StateMachine, UsersView } from "@raftkv/fsm";
import { runningWorld } from "@raftkv/kit/sim";
import type { World } from "@raftkv/kit/sim";
import type { MutationBatch, PlacedPut, MetadataSlices, Store } from "@raftkv/store";
import type { Ledger } from "./ledger.js";

export interface Metadata {
  readonly elapsedMs: number;
  readonly users: UsersView;
  readonly sharing: StateMachine["sharing"];
  encode(sliceBytes: number): MetadataSlices;
}

export interface Replica {
  readonly past: StateMachine["past"];
  readonly state: Metadata;
  readonly store: Store;
}

/** An entry that a replica has just applied. */
export interface Application {
  readonly store: Store;
  readonly state: Metadata;
  readonly batch: MutationBatch;
  readonly entry: CommittedEntry;
  readonly command: Command | null;
  readonly denial: Refused | null;
  readonly result: CommandResult;
}

export interface Written {
  readonly key: Uint8Array;
  /** Null for a deletion. */
  readonly value: Uint8Array | null;
  readonly lease: number;
  readonly versionBefore: number;
}

const ledgers = new WeakMap<World, Ledger>();
/** The changes of the entry that each replica is applying. */
const written = new WeakMap<MutationBatch, Written[]>();

export function reportTo(world: World, ledger: Ledger): void {
  ledgers.set(world, ledger);
}

function ledger(): Ledger {
  return ledgers.get(runningWorld() as World) as Ledger;
}

export function attach(replica: Replica, group: Parameters<Store["attachGroup"]>[0]): void {
  const { state, store } = replica;
  ledger().opened(replica);
  const metadata = (): MetadataSlices => ledger().sampled(store, state, group.metadata());
  store.attachGroup({ ...group, metadata });
}

export function changed(
  batch: MutationBatch,
  put: PlacedPut,
  isPut: boolean,
  lease: number,
  versionBefore: number,
): void {
  const key = Buffer.from(put.keySource.subarray(put.keyFrom, put.keyTo));
  const value = isPut ? Buffer.from(put.valueSource.subarray(put.valueFrom, put.valueTo)) : null;
  if (!written.has(batch)) written.set(batch, []);
  written.get(batch)?.push({ key, value, lease, versionBefore });
}

export function applied(application: Application): void {
  ledger().applied(application, written.get(application.batch)?.splice(0) ?? []);
}
