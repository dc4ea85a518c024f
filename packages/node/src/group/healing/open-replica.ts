import { StoreCorruptError, levelFailure, peekCheckpoint, settleSnapshot } from "@raftkv/store";
import type { LogBegin, StoreOptions } from "@raftkv/store";
import type { Logger } from "../../log-lines/logger.js";
import { Replica } from "../replica/replica.js";
import { readDamageNote, removeDamageNote } from "./damage-note.js";
import type { RunMark } from "./run-mark.js";

export interface OpenReplicaOptions {
  readonly directory: string;
  readonly storeOptions: Partial<StoreOptions>;
  /** What the group's log begins behind; null when there is no log yet. */
  readonly logBase: LogBegin | null;
  readonly logFormat: number;
  /** Another member has data, and healing is not switched off. */
  readonly mayHeal: boolean;
  readonly runMark: RunMark;
  readonly logger: Logger;
}

/**
 * Opens a group's store. One that is damaged, or was found so before the restart, is left as it is for a snapshot to replace (S12).
 * A node that may not heal tries its store whatever was noted.
 * @throws {StoreCorruptError} the store is damaged, and cannot heal.
 */
export async function openReplica(options: OpenReplicaOptions): Promise<Replica> {
  const { directory, mayHeal, logBase, logFormat, storeOptions } = options;
  try {
    return await openWhole(options);
  } catch (error) {
    const damage = levelFailure(directory, error);
    if (!(damage instanceof StoreCorruptError) || !mayHeal || logBase === null) throw error;
    const { generation = 0, index = 0 } = (await peekCheckpoint(directory)) ?? {};
    options.runMark.beginUnopened();
    const known = { damage, generation, appliedIndex: Math.max(index, logBase.index) };
    return Replica.unopened(directory, storeOptions, known, logFormat);
  }
}

async function openWhole(options: OpenReplicaOptions): Promise<Replica> {
  const { directory, mayHeal, logBase, logFormat, storeOptions } = options;
  // This may complete the installation of a leader's snapshot, of which no note speaks.
  await settleSnapshot(directory, logBase);
  const generation = (await peekCheckpoint(directory))?.generation ?? null;
  const noted = readDamageNote(directory, generation);
  if (noted === null) removeDamageNote(directory);
  else if (mayHeal) throw noted;
  await options.runMark.begin(options.logger);
  return Replica.open(directory, storeOptions, logBase, logFormat);
}
