import type { Serving } from "../../group/serving.js";
import type { Logger } from "../../log-lines/logger.js";
import type { NodeOptions } from "../../settings/options.js";
import type { Folder } from "../format/folder.js";
import type { ReplicatedRecord } from "../promise/replicated-record.js";

const SLOW_PERIODS = 12;
const SLOW_MS_MAX = 60_000;
const RARE_PERIODS = 60;

export interface BackupHost {
  readonly options: NodeOptions;
  readonly logger: Logger;
  readonly folder: Folder;
  /** The same folder, for work that is too long to begin again after each failed request. */
  readonly retrying: Folder;
  readonly record: ReplicatedRecord;
  readonly serving: Serving;
  /** The period of listings and of the cluster's own entries: a minute by default. */
  readonly slowMs: number;
  /** The period of complete listings and of pruning: an hour by default. */
  readonly rareMs: number;
  /** Resolves once the requests that the node made as an empty founder have settled. It never rejects. */
  readonly founded: Promise<void>;
  readonly onFailed: (error: unknown) => void;
}

export function periodsFor({ backupEveryMs }: NodeOptions): Pick<BackupHost, "slowMs" | "rareMs"> {
  const slowMs = Math.min(SLOW_PERIODS * backupEveryMs, SLOW_MS_MAX);
  return { slowMs, rareMs: RARE_PERIODS * slowMs };
}
