/** The history is malformed, for example because a line does not parse or a response lacks a required field. */
export class HistoryError extends Error {
  override readonly name = "HistoryError";
  readonly code = "BAD_HISTORY";
  /** The 1-based line number or array position, or null if the error does not concern a single entry. */
  readonly at: number | null;
  /** The message without the position. */
  readonly what: string;

  constructor(what: string, at: number | null) {
    super(at === null ? what : `entry ${at}: ${what}`);
    this.at = at;
    this.what = what;
  }
}
