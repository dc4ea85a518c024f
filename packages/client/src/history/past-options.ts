import { types } from "node:util";
import type { Bytes } from "../base/bytes.js";
import { invalid } from "../base/invalid.js";
import type { Range } from "../model/key-range.js";
import { OptionNames } from "../options/option-names.js";
import type { RequestOptions } from "../options/options.js";
import type { UndoProgress } from "./undo.js";

/** The options of `client.history`. A long call takes several requests, and `timeoutMs` applies to each. */
export interface HistoryOptions extends RequestOptions {
  /** Lists only the changes after this time. */
  readonly since?: Date | undefined;
  /** The newest revision to list. To get the next page, give the oldest revision of the last page minus 1. */
  readonly toRevision?: number | undefined;
  /** The most revisions to list, up to 1,000. The default is 100. */
  readonly limit?: number | undefined;
  /** Lists only the deletions of keys that are still deleted. */
  readonly deleted?: boolean | undefined;
  /** Lists only the changes by this user, client name or address. */
  readonly by?: string | undefined;
  /** Leaves out the keys of queues, locks and elections. */
  readonly fold?: boolean | undefined;
}

/** The options that `undo`, `undelete` and `revert` share. `timeoutMs` applies to each of their requests. */
export interface UndoOptions extends RequestOptions {
  /**
   * Reverts the keys that can be reverted, even if others must be skipped. Use it to repeat a call that has failed half
   * way.
   */
  readonly partial?: boolean | undefined;
  /** Only checks what would happen. */
  readonly dryRun?: boolean | undefined;
  /** Called after each step of checking or reverting. */
  readonly onProgress?: ((progress: UndoProgress) => void) | undefined;
}

/** The options of `client.undo`. */
export interface UndoRevisionOptions extends UndoOptions {
  /** Reverts only the revision's changes to this key or range. */
  readonly keys?: Bytes | Range | undefined;
}

/** The options of `client.undelete`. */
export interface UndeleteOptions extends UndoOptions {
  /** Reverts only the deletions after this time. A range needs it, so that old deletions do not return by mistake. */
  readonly since?: Date | undefined;
  /** Reverts only the deletions up to this time. It keeps a repeated call from reverting newer ones. */
  readonly until?: Date | undefined;
  /** Reverts only the deletions by this user, client name or address. */
  readonly by?: string | undefined;
}

/**
 * The options of `client.revert`. `since`, `until` and `by` select puts as well as deletions. Either `since` or
 * `fromRevision` is required.
 */
export interface RevertOptions extends UndeleteOptions {
  /** The first revision to revert, in place of `since`. */
  readonly fromRevision?: number | undefined;
  /** The last revision to revert, in place of `until`. */
  readonly toRevision?: number | undefined;
  /** Selects no write of an undo, undelete or revert. */
  readonly keepUndos?: boolean | undefined;
}

const REQUEST = { timeoutMs: true, signal: true } as const;
const UNDO = { ...REQUEST, partial: true, dryRun: true, onProgress: true } as const;
const UNDELETE = { ...UNDO, since: true, until: true, by: true } as const;
const HISTORY = {
  ...REQUEST,
  since: true,
  toRevision: true,
  limit: true,
  deleted: true,
  by: true,
  fold: true,
} as const;

export const HISTORY_OPTIONS = new OptionNames<HistoryOptions>(HISTORY);
export const UNDO_OPTIONS = new OptionNames<UndoRevisionOptions>({ ...UNDO, keys: true });
export const UNDELETE_OPTIONS = new OptionNames<UndeleteOptions>(UNDELETE);
export const REVERT_OPTIONS = new OptionNames<RevertOptions>({
  ...UNDELETE,
  fromRevision: true,
  toRevision: true,
  keepUndos: true,
});

/** Any unknown option of an undo is refused, because it was probably meant to spare some keys. */
export function refuseOthers(
  call: string,
  { names }: { readonly names: readonly string[] },
  options: object,
): void {
  for (const [name, value] of Object.entries({ ...options })) {
    if (!names.includes(name) && value !== undefined && name !== "consistency")
      throw invalid(`${call}() has no option "${name}": it has ${names.join(", ")}`);
  }
}

export function toSwitch(name: string, value: boolean | undefined): boolean {
  if (value === undefined || typeof value === "boolean") return value === true;
  throw invalid(`${name} is of type ${typeof value}: true or false is expected`);
}

export function toTimeMs(name: string, time: Date): number {
  if (types.isDate(time) && !Number.isNaN(time.getTime())) return Math.max(0, time.getTime());
  throw invalid(`${name} is ${String(time)}: a valid Date is expected`);
}
