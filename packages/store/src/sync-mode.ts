import { InvalidFsmSyncModeError } from "./bytes/errors.js";

/**
 * Whether each batch of Raft log entries is synced to the store. In both modes, durability comes from the log and the
 * checkpoint. Direct writes have no log, so they are always synced (S6).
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
