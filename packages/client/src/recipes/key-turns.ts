/** A turn at some keys. It is granted when no earlier turn is in its way. */
export interface Turn {
  /** The keys by their names. True marks a key that is written, false one that is only read. */
  readonly keys: ReadonlyMap<string, boolean>;
  /** The number of lines in which an earlier turn is still in its way; 0 once it is granted. */
  blockedIn: number;
  /** Its holder keeps losing, so transactions without a turn must not write its keys. */
  isUrgent: boolean;
  onGranted: (() => void) | null;
}

/** The turns at one key. Those in front are either one writer or any number of readers. */
class Line {
  readonly front = new Set<Turn>();
  /** In the order of their arrival. */
  readonly behind = new Set<Turn>();
  isWriterInFront = false;

  /** Puts the turn in front if nobody there is in its way. */
  admit(turn: Turn, isWriter: boolean): boolean {
    if (this.front.size > 0 && (isWriter || this.isWriterInFront)) return false;
    this.front.add(turn);
    this.isWriterInFront = isWriter;
    return true;
  }
}

/**
 * Lines in which the transactions of one client wait after a conflict, one line for each key. A turn joins all its lines
 * in one step, so all lines agree on the order of any two turns, and crossing keys cannot deadlock.
 *
 * Turns only save work. The compares of the commit keep a transaction correct, with or without a turn.
 */
export class KeyTurns {
  readonly #lines = new Map<string, Line>();

  join(keys: ReadonlyMap<string, boolean>): Turn {
    const turn: Turn = { keys, blockedIn: 0, isUrgent: false, onGranted: null };
    for (const [name, isWriter] of keys) {
      const line = this.#lines.get(name) ?? new Line();
      this.#lines.set(name, line);
      if (line.behind.size === 0 && line.admit(turn, isWriter)) continue;
      line.behind.add(turn);
      turn.blockedIn += 1;
    }
    return turn;
  }

  /** Ends a turn, whether it was granted or not. A second call does nothing. */
  leave(turn: Turn): void {
    for (const name of turn.keys.keys()) {
      const line = this.#lines.get(name);
      if (line === undefined || !(line.front.delete(turn) || line.behind.delete(turn))) continue;
      for (const next of line.behind) {
        if (!line.admit(next, next.keys.get(name) === true)) break;
        line.behind.delete(next);
        next.blockedIn -= 1;
        if (next.blockedIn === 0) next.onGranted?.();
      }
      if (line.front.size === 0) this.#lines.delete(name);
    }
  }

  /** Gives the turns that are in front in the lines of this one. */
  inFrontOf(turn: Turn): Turn[] {
    return [...turn.keys.keys()].flatMap((name) => [...(this.#lines.get(name)?.front ?? [])]);
  }

  /** Whether writing these keys would spoil the run of an urgent turn. */
  isClaimed(keys: ReadonlyMap<string, boolean>): boolean {
    for (const [name, isWriter] of keys) {
      if (!isWriter) continue;
      for (const turn of this.#lines.get(name)?.front ?? []) if (turn.isUrgent) return true;
    }
    return false;
  }
}
