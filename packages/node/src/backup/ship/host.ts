import type { Serving } from "../../group/serving.js";
import type { Logger } from "../../log-lines/logger.js";
import type { NodeOptions } from "../../settings/node-options.js";
import type { Folder } from "../format/folder.js";
import type { ReplicatedRecord } from "../promise/replicated-record.js";

/** `slowMs` is this many times `backupEveryMs`, up to `SLOW_MS_MAX`. `rareMs` is `RARE_PERIODS` times `slowMs`. */
const SLOW_PERIODS = 12;
const SLOW_MS_MAX = 60_000;
const RARE_PERIODS = 60;

/** What the parts of the continuous backup need from their node. */
export interface BackupHost {
  readonly options: NodeOptions;
  readonly logger: Logger;
  readonly formation: { readonly record: { readonly membersIndex: number } };
  /** This cluster's folder in the backup location. Failed requests are not retried. */
  readonly folder: Folder;
  /** The same folder with retries of reads, for work that is too long to restart after each failed request. */
  readonly retrying: Folder;
  /** The cluster's replicated description of what the backup can restore. */
  readonly record: ReplicatedRecord;
  readonly serving: Serving;
  /** The interval of listings, and of uploading entries that hold no user's change: a minute by default. */
  readonly slowMs: number;
  /** The period of complete listings and of pruning: an hour by default. */
  readonly rareMs: number;
  /**
   * A node without a cluster looks for a backup to restore (`EmptyFounder`). This resolves once those requests have
   * settled, because they count towards a member's limit of two requests at a time (B5). It never rejects.
   */
  readonly founded: Promise<void>;
  /** Returns whether another voter has the log after this index, or is down and may have it. */
  readonly mayShipFrom: (index: number) => boolean;
  readonly onFailed: (error: unknown) => void;
}

export function periodsFor({ backupEveryMs }: NodeOptions): Pick<BackupHost, "slowMs" | "rareMs"> {
  const slowMs = Math.min(SLOW_PERIODS * backupEveryMs, SLOW_MS_MAX);
  return { slowMs, rareMs: RARE_PERIODS * slowMs };
}
