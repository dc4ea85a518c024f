import { LatestEntries } from "../memory/latest-entries.js";
import { makeDurable } from "../disk/make-durable.js";
import type { Flushable } from "../disk/make-durable.js";
import type { Unsettled } from "../memory/unsettled.js";

export interface Settleable extends Flushable {
  readonly unsettled: Unsettled;
  readonly inlineValueBytesMax: number;
}

/**
 * Writes the `L` records of the versions that were frozen as a table, and makes everything that was handed over before the call durable (S2).
 *
 * The changes come first: they are durable before a record that tells of them is written. A return to the checkpoint
 * finds a record that it must restore by its change, and a power loss can take the one and leave the other (S1).
 *
 * The collection removes records of latest versions meanwhile, and none of these keys': they were changed behind the checkpoint up to which it goes.
 */
export async function settle(source: Settleable): Promise<void> {
  const { unsettled, database, inlineValueBytesMax } = source;
  await makeDurable(source);
  const { frozen, frozenRevision } = unsettled;
  if (frozen.slots.size > 0)
    await database.addLatest(new LatestEntries(frozen, inlineValueBytesMax), frozenRevision);
  unsettled.settled();
}
