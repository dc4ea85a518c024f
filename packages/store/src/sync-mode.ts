import { InvalidFsmSyncModeError } from "./bytes/errors.js";

/**
 * Whether the store calls fsync after it has applied a batch of Raft log entries. In both modes, durability comes from
 * the log and the checkpoint. `applyMutations` writes without a log, so it always syncs (S6).
 */
export type FsmSyncMode = "sync" | "nosync";

/**
 * Parses `FSM_SYNC_MODE`, ignoring case and surrounding spaces. Unset or blank means `nosync`.
 * @throws {InvalidFsmSyncModeError} any other value, so that a typo does not silently select a different mode.
 */
export function parseFsmSyncMode(text: string | undefined, setting = "FSM_SYNC_MODE"): FsmSyncMode {
  const mode = (text ?? "").trim().toLowerCase();
  if (mode === "") return "nosync";
  if (mode === "sync" || mode === "nosync") return mode;
  throw new InvalidFsmSyncModeError(setting, text ?? "");
}
