// Each replica's state machine reports to the ledger through this probe, which changes nothing that it does.
import type { LedgerProbe } from "@raftkv/base";
import type { Command, CommandResult, CommittedEntry, Refused, StateMachine, UsersView } from "@raftkv/fsm";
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

export function probeFor(ledger: Ledger): LedgerProbe {
  /** The changes of the entry that each replica is applying. */
  const written = new WeakMap<MutationBatch, Written[]>();
  return {
    opened(replica: Replica, group: { metadata: () => MetadataSlices }) {
      const { metadata } = group;
      ledger.opened(replica);
      group.metadata = () => ledger.sampled(replica.store, replica.state, metadata());
    },

    changed(batch: MutationBatch, put: PlacedPut, isPut, lease, versionBefore) {
      const key = Buffer.from(put.keySource.subarray(put.keyFrom, put.keyTo));
      const value = isPut ? Buffer.from(put.valueSource.subarray(put.valueFrom, put.valueTo)) : null;
      if (!written.has(batch)) written.set(batch, []);
      written.get(batch)?.push({ key, value, lease, versionBefore });
    },

    applied(application: Application) {
      ledger.applied(application, written.get(application.batch)?.splice(0) ?? []);
    },
  };
}
