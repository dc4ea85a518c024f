import { CALENDAR_FORMAT } from "../command/log-format.js";
import { CALENDAR_STATE, SETTINGS_STATE } from "../state/machine-state.js";
import { DEFAULT_SETTINGS, readSettings, writeSettings } from "../state/settings.js";
import { decodePiece, encodePiece } from "../state/small-state.js";
import { Calendar } from "./calendar.js";

type Pieces = ReadonlyMap<string, Uint8Array>;

/**
 * Returns the small state of a snapshot with all expiry and trimming held (F11). It puts the calendar's format into force, so that an older
 * version refuses the data instead of ignoring the hold.
 */
export function withExpiryHeld(pieces: Pieces): Pieces {
  let settings = DEFAULT_SETTINGS;
  decodePiece(SETTINGS_STATE, pieces.get(SETTINGS_STATE) ?? null, (reader) => {
    settings = { ...settings, ...readSettings(reader) };
  });
  settings = { ...settings, logFormat: Math.max(settings.logFormat, CALENDAR_FORMAT) };
  const calendar = new Calendar();
  decodePiece(CALENDAR_STATE, pieces.get(CALENDAR_STATE) ?? null, (reader) => calendar.read(reader));
  calendar.isHeld = true;
  return new Map(pieces)
    .set(
      SETTINGS_STATE,
      encodePiece((writer) => writeSettings(writer, settings)),
    )
    .set(
      CALENDAR_STATE,
      encodePiece((writer) => calendar.write(writer)),
    );
}
