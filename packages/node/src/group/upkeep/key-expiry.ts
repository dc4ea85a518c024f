import type { Command, DueKey, ExpiringKeys } from "@raftkv/fsm";
import { BackgroundLook } from "./background-look.js";

/** Keys that one entry deletes. The writes behind it wait for a millisecond or so. */
const ENTRY_KEYS_MAX = 200;
const ENTRY_BYTES_MAX = 64 * 1024;
const LOOK_KEYS_MAX = 2_000;
/** While a key waits for its time, the log is told the time at least this often: a hundredth of the wait, within these bounds. */
const TELL_MS_MIN = 200;
const TELL_MS_MAX = 10_000;
const NO_KEY = new Uint8Array();

/** Finds the keys whose own time has come, for one leadership. It reads in the background and names them in small entries (F9). */
export class KeyExpiry {
  readonly #keys: ExpiringKeys;
  readonly #look = new BackgroundLook();
  /** No key stands before this one. So a look does not pass over the deleted marks again and again. */
  #from: DueKey = { dueMs: 0, key: NO_KEY };
  /** When to look next. A new leader knows nothing, and looks at once. */
  #nextMs = 0;
  /** Found to be due, and not proposed yet. */
  #due: DueKey[] = [];

  constructor(keys: ExpiringKeys) {
    this.#keys = keys;
  }

  /** To be asked while none of its commands is under way. `nowMs` is the leader's elapsed time (F11), `appliedMs` that of the last entry. */
  next(nowMs: number, appliedMs: number): Command | null {
    if (this.#look.isRunning) return null;
    if (this.#due.length > 0) return { kind: "expire", keys: this.#takeDue() };
    this.#nextMs = Math.min(this.#nextMs, this.#keys.takeEarliestMs());
    if (this.#nextMs === Infinity) return null;
    if (this.#nextMs <= nowMs) {
      this.#look.start(() => this.#find(nowMs, appliedMs));
      return null;
    }
    // The next leader goes on from the last stamp in the log. In an idle cluster an election would give the keys their time anew.
    const tellMs = Math.min(TELL_MS_MAX, Math.max(TELL_MS_MIN, (this.#nextMs - nowMs) / 100));
    return nowMs - appliedMs >= tellMs ? { kind: "clock" } : null;
  }

  #takeDue(): Uint8Array[] {
    let bytes = 0;
    const end = this.#due.findIndex(
      ({ key }, at) => at === ENTRY_KEYS_MAX || ((bytes += key.length) > ENTRY_BYTES_MAX && at > 0),
    );
    return this.#due.splice(0, end === -1 ? this.#due.length : end).map(({ key }) => key);
  }

  /** Keys that get their time from here on are due after `appliedMs`, so the next look may begin there. */
  async #find(nowMs: number, appliedMs: number): Promise<void> {
    const { keys } = await this.#keys.between(this.#from, nowMs + 1, LOOK_KEYS_MAX);
    const [first] = keys;
    this.#from = first !== undefined && first.dueMs <= appliedMs ? first : { dueMs: appliedMs, key: NO_KEY };
    this.#due = keys;
    // The next look then comes at once, and finds these again if their entry was refused.
    if (keys.length > 0) return;
    const later = await this.#keys.between({ dueMs: nowMs + 1, key: NO_KEY }, Infinity, 1);
    this.#nextMs = later.keys[0]?.dueMs ?? Infinity;
  }
}
