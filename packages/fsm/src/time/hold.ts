import { collectState } from "@raftkv/store";
import { CALENDAR_FORMAT } from "../command/log-format.js";
import { MachineState } from "../state/machine-state.js";

type Pieces = ReadonlyMap<string, Uint8Array>;

/**
 * Returns the small state of a snapshot with all expiry and trimming held (F11). It puts the calendar's format into force, so that an older
 * version refuses the data instead of ignoring the hold.
 */
export function withExpiryHeld(pieces: Pieces, groupId: number): Promise<Pieces> {
  const state = new MachineState(groupId, (name) => pieces.get(name) ?? null);
  state.changeSettings({ logFormat: Math.max(state.settings.logFormat, CALENDAR_FORMAT) });
  state.calendar.isHeld = true;
  return collectState(state.encode());
}
