// Judges the answers of `history` and `revisionAt`.
import { RaftKvError } from "@raftkv/client";
import type { HistoryOptions } from "@raftkv/client";
import type { KeyRange, Moment } from "@raftkv/protocol";
import { agrees, shown } from "../../ledger/agrees.js";
import type { Step } from "../../ledger/ledger.js";
import { seenBy, sureTimeOf } from "../../ledger/stamps.js";
import type { Stamped } from "../../ledger/stamps.js";
import {
  AUTHORS,
  QUEUE_KEY,
  drawChange,
  drawKeys,
  drawTime,
  isBy,
  statesSince,
  textOf,
  viewerOf,
} from "./scene.js";
import type { Actor, Scene } from "./scene.js";

type Place = Omit<Moment, "nextMs">;

/**
 * Returns every place that a time may have in the history. There are several if the state changes meanwhile, if a time
 * is only guessed, or if a new leader's clock is a little behind.
 */
export function placesOf(scene: Scene, time: Date, from: Step): Place[] {
  const all = [...scene.ledger.stamps.byRevision.values()];
  const may = (one: Stamped | undefined, beLater: boolean): boolean => {
    if (one === undefined) return true;
    const timeMs = one.author === null ? 0 : sureTimeOf(one, from);
    return timeMs === null || timeMs > time.getTime() === beLater;
  };
  const places = new Map<string, Place>();
  for (const { floor, revision: newest } of distinct(statesSince(scene, from))) {
    const kept = all.filter(({ step }) => step.revision >= floor && step.revision <= newest);
    for (let at = 0; at <= kept.length; at++) {
      const [before, after] = [kept[at - 1], kept[at]];
      if (!may(before, false) || !may(after, true)) continue;
      const isTooEarly = (before?.author ?? null) === null;
      const revision = isTooEarly ? (after?.step.revision ?? newest + 1) - 1 : (before?.step.revision ?? 0);
      places.set(`${revision} ${isTooEarly}`, { revision, isTooEarly });
    }
  }
  return [...places.values()];
}

/** Whether changes after this place may be missing from the history. */
export function lacksChanges({ isTooEarly, revision }: Place): boolean {
  return isTooEarly && revision > 1;
}

function distinct(states: readonly Step[]): Step[] {
  return states.filter(
    ({ floor, revision }, at) => states[at - 1]?.floor !== floor || states[at - 1]?.revision !== revision,
  );
}

export async function readRevisionAt(scene: Scene, { client, random }: Actor): Promise<void> {
  const [time, from] = [drawTime(scene, random), scene.examiner.known];
  const answer = await scene.examiner.ask("read", () => client.revisionAt(time));
  if (answer === undefined) return;
  const allowed = placesOf(scene, time, from).map(({ isTooEarly, revision }) =>
    isTooEarly ? { code: "COMPACTED", floor: revision + 1 } : revision,
  );
  if (!allowed.some((one) => agrees(one, answer)))
    throw new Error(
      `revisionAt gets a wrong answer: ${shown(answer)} for ${time.getTime()} instead of one of ${shown(allowed)}`,
    );
}

export async function readHistory(scene: Scene, actor: Actor): Promise<void> {
  const { examiner, ledger } = scene;
  const { client, random } = actor;
  const { keys, range } = drawKeys(random);
  const options: HistoryOptions = {
    ...(random.chance(0.4) && { since: drawTime(scene, random) }),
    ...(random.chance(0.3) && {
      toRevision: (drawChange(scene, random)?.step.revision ?? 1) + random.below(3),
    }),
    ...(random.chance(0.8) && { limit: random.pick([1, 2, 5, 20]) }),
    ...(random.chance(0.3) && { deleted: true }),
    ...(random.chance(0.3) && { by: random.pick(AUTHORS) }),
    ...(random.chance(0.3) && { fold: true }),
  };
  const from = examiner.known;
  const answer = await examiner.ask("read", () => client.history(keys, options));
  if (answer === undefined) return;
  const places = options.since === undefined ? [null] : placesOf(scene, options.since, from);
  const view = { range, viewer: viewerOf(actor) };
  const states = distinct(statesSince(scene, from));
  const expectedAt = (state: Step, place: Place | null): Listing =>
    listing(scene, state, view, options, place);
  let isRight = states.some((state) => places.some((place) => agrees(expectedAt(state, place), answer)));
  const { floor } = ledger.last;
  // Each page may have been read at another floor, so only the revisions above the last floor are certain.
  if (!isRight && floor > from.floor) {
    const above = ({ entries }: Listing): unknown =>
      entries?.filter(({ revision }) => revision > floor) ?? null;
    isRight =
      !(answer instanceof RaftKvError) &&
      states.some((state) => places.some((place) => agrees(above(expectedAt(state, place)), above(answer))));
  }
  // Each page asks anew which keys are still deleted, so the pages may disagree if a key has come back meanwhile.
  if (!isRight && options.deleted === true && !(answer instanceof RaftKvError)) {
    const listed = (state: Step): string[] => {
      // A state that would refuse the call has no entries.
      const { entries } = listing(scene, state, view, { ...options, limit: Infinity }, null);
      return entries === undefined ? [] : [shown(entries)];
    };
    isRight = new Set(states.flatMap(listed)).size > 1;
  }
  if (!isRight)
    throw new Error(
      `history gets a wrong answer: ${shown({ keys, options })} gets\n${shown(answer)} instead of, for example,\n${shown(expectedAt(ledger.last, places[0] ?? null))}`,
    );
  if (answer instanceof RaftKvError) return;
  for (const { time, ...entry } of answer.entries)
    ledger.stamps.check(
      `the history of ${actor.name}`,
      { ...entry, timeMs: time?.getTime() ?? null },
      from,
      viewerOf(actor),
    );
}

interface Listing {
  readonly code?: string;
  readonly entries?: readonly { readonly revision: number }[];
  readonly more?: boolean;
  readonly isComplete?: boolean;
}

function listing(
  { ledger: { stamps } }: Scene,
  state: Step,
  { range, viewer }: { range: KeyRange; viewer: string | null },
  options: HistoryOptions,
  since: Place | null,
): Listing {
  const { deleted = false, limit = 100, toRevision = state.revision } = options;
  if (toRevision > state.revision) return { code: "FUTURE_REVISION" };
  const after = since?.revision ?? 0;
  const entries = [];
  for (let revision = toRevision; revision > after && entries.length <= limit; revision--) {
    const stamped = stamps.byRevision.get(revision);
    if (stamped === undefined) continue;
    if (options.by !== undefined && !isBy(seenBy(viewer, stamped.author), options.by)) continue;
    const changes = stamps
      .visible(stamped, range, state.floor)
      .filter(({ key }) => options.fold !== true || textOf(key) !== QUEUE_KEY)
      .filter(
        ({ key, kv }) => !deleted || (kv === null && stamps.lastChange(key, state.revision) === stamped),
      );
    const deletes = changes.filter(({ kv }) => kv === null).length;
    const keys = changes.map(({ key }) => textOf(key)).sort();
    if (keys.length > 0) entries.push({ revision, puts: keys.length - deletes, deletes, keys });
  }
  const isComplete = (since === null || !lacksChanges(since)) && state.floor <= Math.max(1, after);
  return { entries: entries.slice(0, limit), more: entries.length > limit, isComplete };
}
