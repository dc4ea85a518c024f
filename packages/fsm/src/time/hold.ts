import { collectState } from "@raftkv/store";
import { CALENDAR_FORMAT } from "../command/log-format.js";
import { MachineState } from "../state/machine-state.js";

type Pieces = ReadonlyMap<string, Uint8Array>;

/**
 * Returns a snapshot's metadata with all expiry and trimming suspended (F11). Also raises the log format to
 * `CALENDAR_FORMAT`, so that an older version refuses the data instead of ignoring the suspension.
 */
export function withExpiryHeld(pieces: Pieces, groupId: number): Promise<Pieces> {
  const state = new MachineState(groupId, (name) => pieces.get(name) ?? null);
  state.changeSettings({ logFormat: Math.max(state.settings.logFormat, CALENDAR_FORMAT) });
  state.calendar.isHeld = true;
  return collectState(state.encode());
}
