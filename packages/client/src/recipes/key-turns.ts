/** A turn at some keys. It is granted when no earlier turn is in its way. */
export interface Turn {
  /** The keys by their names. True marks a key that is written, false one that is only read. */
  readonly keys: ReadonlyMap<string, boolean>;
  /** The number of lines in which an earlier turn is still in its way; 0 once it is granted. */
  blockedIn: number;
  /** Its holder keeps losing, so transactions without a turn must not write its keys. */
  isUrgent: boolean;
  /** Its holder may run once before it is granted, to see whether it still needs the turn. It keeps its place. */
  isInvited: boolean;
  /** Called when it is granted or invited. */
  wake: (() => void) | null;
}

/** An unused turn invites this many waiters at a key. Their number then doubles with each run, and needless runs stay few. */
const INVITED_PER_KEY = 2;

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
    const turn: Turn = { keys, blockedIn: 0, isUrgent: false, isInvited: false, wake: null };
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
        if (next.blockedIn === 0) next.wake?.();
      }
      if (line.front.size === 0) this.#lines.delete(name);
    }
  }

  /**
   * Invites waiters at the keys that `turn` was to write and did not. They have probably lost their reason to write too, as
   * when a key is created once or a stock is sold out, and would otherwise run one after the other for nothing.
   * @param used are the keys of the last run, in the form of `Turn.keys`.
   */
  inviteBehind(turn: Turn, used: ReadonlyMap<string, boolean>): void {
    for (const [name, isWriter] of turn.keys) {
      if (!isWriter || used.get(name) === true) continue;
      let left = INVITED_PER_KEY;
      for (const next of this.#lines.get(name)?.behind ?? []) {
        if (next === turn || next.isInvited) continue;
        next.isInvited = true;
        next.wake?.();
        left -= 1;
        if (left === 0) break;
      }
    }
  }

  isInFront(turn: Turn, name: string): boolean {
    return this.#lines.get(name)?.front.has(turn) === true;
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
