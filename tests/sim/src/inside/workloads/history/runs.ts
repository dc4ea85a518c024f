// The model of F17. It goes forwards through a key's changes, where the state machine searches backwards.
import { isDue, stateOf } from "@raftkv/kit/model";
import type { KeyChange } from "@raftkv/protocol";
import type { Ledger, Step } from "../../ledger/ledger.js";
import type { Stamped } from "../../ledger/stamps.js";

/** Revision 0 means that nothing is selected. */
export type Run = Omit<KeyChange, "key"> & { readonly hasRemains?: boolean; readonly wasTouched?: boolean };

/**
 * The first three are the first revisions of selected changes: those in force, those undone, and those that others
 * overwrote last. `buriedRuns` counts the runs that others overwrote, and `buriedEarlier` those before the last one.
 */
const CLEAN = { inForce: 0, undone: 0, overwritten: 0, buriedRuns: 0, buriedEarlier: 0, wasTouched: false };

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

/** An undo and a touch write values that somebody else has sent. */
export function repeatsValues({ command }: Step): boolean {
  return command?.kind === "undo" || (command?.kind === "put" && command.extra?.keepValue === true);
}

export function isExpiry(one: Stamped | undefined): boolean {
  return one?.author?.kind === "expiry" || one?.author?.kind === "leaseExpiry";
}

function leaveSame(key: Uint8Array, one: Stamped, other: Stamped): boolean {
  return stateOf(one.step.keys.get(key)) === stateOf(other.step.keys.get(key));
}

/** The history does not mark a touch, so any write counts that leaves a key with a time to live its value. */
function looksLikeTouch(key: Uint8Array, before: Stamped | undefined, one: Stamped): boolean {
  const [old, now] = [before?.step.keys.get(key), one.step.keys.get(key)];
  return !!old && !!now && isDue(old.lease) && isDue(now.lease) && Buffer.compare(old.value, now.value) === 0;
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
    else if (looksLikeTouch(key, changes[at - 1], one)) after.push({ ...now, wasTouched: now.inForce > 0 });
    else if (now.inForce + now.undone === 0) after.push(now);
    else
      after.push({
        ...CLEAN,
        overwritten: now.inForce || now.undone,
        buriedRuns: now.buriedRuns + Number(now.inForce > 0),
        buriedEarlier: now.buriedRuns,
      });
  }
  const { buriedEarlier, buriedRuns, inForce, overwritten, undone, wasTouched } = after.at(-1) ?? CLEAN;
  const hasRemains = (inForce + undone > 0 ? buriedRuns : buriedEarlier) > 0;
  return inForce === 0
    ? { revision: undone || overwritten, hasRemains }
    : { revision: inForce, last: changes.at(-1)?.step.revision ?? 0, hasRemains, wasTouched };
}

export function runOfUndo(key: Uint8Array, own: Stamped, later: readonly Stamped[]): Run {
  const changes = [own, ...later];
  // For each change, whether it leaves the key with what `own` wrote, and not merely with something equal.
  const isOwn = [true];
  for (const [at, one] of later.entries()) {
    const { command } = one.step;
    const sent = command?.kind === "undo" ? command.changes : [];
    const from = sent.find((change) => Buffer.compare(change.key, key) === 0)?.revision ?? 0;
    const origin = changes
      .slice(0, at + 1)
      .findLastIndex((other) =>
        one.step.hasTraces ? other.step.revision < from : leaveSame(key, one, other),
      );
    isOwn.push(isUndo(one) && isOwn[origin] === true && leaveSame(key, one, own));
  }
  const last = isOwn.at(-1) === true ? later.at(-1) : undefined;
  return { revision: own.step.revision, ...(last && { last: last.step.revision }) };
}
