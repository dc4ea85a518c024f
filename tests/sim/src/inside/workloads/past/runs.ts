// The model of F17. It goes forwards through a key's changes, where the state machine searches backwards.
import { stateOf } from "@raftkv/kit/model";
import type { KeyChange } from "@raftkv/protocol";
import type { Ledger } from "../../ledger/ledger.js";
import type { Stamped } from "../../ledger/stamps.js";

/** Revision 0 means that nothing is selected. */
export type Run = Omit<KeyChange, "key">;

/** Each is the first revision of selected changes: those in force, those undone, and those that others overwrote. */
const CLEAN = { inForce: 0, undone: 0, overwritten: 0 };

export function changesOf(
  { stamps }: Ledger,
  key: Uint8Array,
  span: { from: number; to: number },
): Stamped[] {
  const changes: Stamped[] = [];
  for (
    let one = stamps.lastChange(key, span.to);
    one !== undefined && one.step.revision >= span.from;
    one = stamps.lastChange(key, one.step.revision - 1)
  )
    changes.unshift(one);
  return changes;
}

export function isUndo({ step }: Stamped): boolean {
  return step.command?.kind === "undo";
}

export function isExpiry(one: Stamped | undefined): boolean {
  return one?.author?.kind === "expiry" || one?.author?.kind === "leaseExpiry";
}

function leaveSame(key: Uint8Array, one: Stamped, other: Stamped): boolean {
  return stateOf(one.step.keys.get(key)) === stateOf(other.step.keys.get(key));
}

export function runOfRevert(
  key: Uint8Array,
  changes: readonly Stamped[],
  isSelected: (one: Stamped) => boolean,
): Run {
  const after: (typeof CLEAN)[] = [];
  for (const [at, one] of changes.entries()) {
    const now = after.at(-1) ?? CLEAN;
    if (isSelected(one)) after.push({ ...now, inForce: now.inForce || one.step.revision });
    else if (isUndo(one)) {
      const origin = changes.slice(0, at).findLastIndex((other) => leaveSame(key, one, other));
      const then = after[origin] ?? CLEAN;
      after.push({
        ...then,
        undone: then.undone || (changes.slice(origin + 1, at).find(isSelected)?.step.revision ?? 0),
      });
    } else if (isExpiry(one)) after.push(now);
    else after.push({ ...CLEAN, overwritten: now.inForce || now.undone || now.overwritten });
  }
  const { inForce, overwritten, undone } = after.at(-1) ?? CLEAN;
  return inForce === 0
    ? { revision: undone || overwritten }
    : { revision: inForce, last: changes.at(-1)?.step.revision ?? 0 };
}

export function runOfUndo(key: Uint8Array, own: Stamped, later: readonly Stamped[]): Run {
  let standing = [own];
  for (const change of later) {
    const back = isUndo(change)
      ? standing.slice(0, -1).findLastIndex((one) => leaveSame(key, one, change))
      : -1;
    standing = back === -1 ? [...standing, change] : standing.slice(0, back + 1);
  }
  const last = later.at(-1);
  const isInForce = last !== undefined && standing.length === 1;
  return { revision: own.step.revision, ...(isInForce && { last: last.step.revision }) };
}
