import { simulator } from "@raftkv/base";
import {
  StoreCorruptError,
  levelFailure,
  peekCheckpoint,
  settleSnapshot,
  verifyIfMarked,
} from "@raftkv/store";
import type { LogBegin, StoreOptions } from "@raftkv/store";
import type { Logger } from "../../log-lines/logger.js";
import { Replica, unlessDamage } from "../replica/replica.js";
import { readDamageNote, removeDamageNote } from "./damage-note.js";
import type { RunMark } from "./run-mark.js";

export interface OpenReplicaOptions {
  readonly directory: string;
  readonly storeOptions: Partial<StoreOptions>;
  /** The position after which the group's log starts, or null if there is no log yet. */
  readonly logBase: LogBegin | null;
  readonly logFormat: number;
  /** Whether healing is enabled and another member has data. */
  readonly mayHeal: boolean;
  /** A file that a crash leaves behind. If `begin` finds it, LevelDB's tables are verified before the store opens. */
  readonly runMark: RunMark;
  readonly logger: Logger;
}

/**
 * Opens a group's store. A store that is damaged, or has a damage note from before the restart, stays closed until a
 * snapshot from another member replaces it (S12). If `mayHeal` is false, the note is ignored.
 * @throws {StoreCorruptError} if the store is damaged and cannot be healed.
 */
export async function openReplica(options: OpenReplicaOptions): Promise<Replica> {
  const { directory, mayHeal, logBase, logFormat, storeOptions } = options;
  try {
    return await openIntact(options);
  } catch (error) {
    const damage = levelFailure(directory, error);
    if (!(damage instanceof StoreCorruptError) || !mayHeal || logBase === null) throw error;
    const { generation = 0, index = 0 } = (await peekCheckpoint(directory).catch(unlessDamage)) ?? {};
    simulator?.mark("a node starts with a damaged store");
    options.runMark.beginUnopened();
    const known = { damage, generation, appliedIndex: Math.max(index, logBase.index) };
    return Replica.unopened(directory, storeOptions, known, logFormat);
  }
}

async function openIntact(options: OpenReplicaOptions): Promise<Replica> {
  const { directory, mayHeal, logBase, logFormat, storeOptions } = options;
  // This may finish installing a leader's snapshot, so it must come before the check for recorded damage.
  await settleSnapshot(directory, logBase);
  const generation = (await peekCheckpoint(directory))?.generation ?? null;
  // A note applies to one generation of the store. The note of a store that was replaced reads as null, and is removed.
  const noted = readDamageNote(directory, generation);
  simulator?.mark("a start finds the note of an earlier damage", noted !== null);
  if (noted === null) removeDamageNote(directory);
  else if (mayHeal) throw noted;
  await options.runMark.begin(options.logger);
  await verifyIfMarked(directory, storeOptions, { mayHeal });
  return Replica.open(directory, storeOptions, logBase, logFormat);
}
