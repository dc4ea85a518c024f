// The ledger judges each undo command. These checks judge which commands the client sends, and what it reports.
import { RaftKvError } from "@raftkv/client";
import type {
  RevertOptions,
  RevertResult,
  UndeleteOptions,
  UndoOptions,
  UndoProgress,
  UndoResult,
} from "@raftkv/client";
import { contains, undoVerdict } from "@raftkv/kit/model";
import { shown } from "../../ledger/agrees.js";
import type { Step } from "../../ledger/ledger.js";
import { seenBy } from "../../ledger/stamps.js";
import type { Stamped } from "../../ledger/stamps.js";
import { lacksChanges, placesOf } from "./reads.js";
import { changesOf, isExpiry, isUndo, runOfRevert, runOfUndo } from "./runs.js";
import type { Run } from "./runs.js";
import {
  AUTHORS,
  KEYS,
  PREFIX,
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

/** An earlier undo of these actors may still take effect. */
const unanswered = new WeakSet<Actor>();

const isGone = (floor: number) => (place: Parameters<typeof lacksChanges>[0]) =>
  lacksChanges(place) || place.revision < floor;

/** What a call means, judged after its answer. */
interface Meaning {
  /** Returns the changes of the key that the call may select in this state. */
  select(key: Uint8Array, state: Step): Run[];
  /** The reasons for skipping a key that do not stop the call. */
  readonly tolerated?: readonly string[];
  readonly mayFailWith: Readonly<Record<string, boolean>>;
  readonly mustFail: boolean;
}

export function undo(scene: Scene, actor: Actor): Promise<void> {
  const { ledger } = scene;
  const own = drawChange(scene, actor.random);
  if (own === undefined) return Promise.resolve();
  const { step } = own;
  const isWhole = actor.random.chance(0.6) && step.changes.every(({ key }) => textOf(key).startsWith(PREFIX));
  const only = isWhole ? null : drawKeys(actor.random);
  const revision = actor.random.chance(0.02) ? step.revision + 1_000_000 : step.revision;
  return takeBack(
    scene,
    actor,
    { undo: revision, keys: only?.keys },
    (options) => actor.client.undo(revision, { ...options, ...(only && { keys: only.keys }) }),
    (from) => ({
      select: (key, state) => [
        ledger.stamps.lastChange(key, revision) === own && (only === null || contains(only.range, key))
          ? runOfUndo(key, own, changesOf(ledger, key, { from: revision + 1, to: state.revision }))
          : { revision: 0 },
      ],
      mayFailWith: { COMPACTED: revision <= ledger.last.floor, FUTURE_REVISION: revision > from.revision },
      mustFail: revision <= from.floor || revision > ledger.last.revision,
    }),
  );
}

export function undelete(scene: Scene, actor: Actor): Promise<void> {
  const { ledger } = scene;
  const { client, random } = actor;
  const { keys, range } = drawKeys(random);
  const [since, until] = [drawTime(scene, random), drawTime(scene, random)].sort((a, b) => +a - +b) as [
    Date,
    Date,
  ];
  const filter: UndeleteOptions = {
    ...((typeof keys !== "string" || random.chance(0.5)) && { since }),
    ...(random.chance(0.3) && { until }),
    ...(random.chance(0.4) && { by: random.pick(AUTHORS) }),
  };
  const mean = (from: Step): Meaning => {
    const [first, last] = [filter.since, filter.until].map((time) => time && placesOf(scene, time, from));
    const afters = first?.map(({ revision }) => revision) ?? [0];
    const upTos = last?.map(({ revision }) => revision) ?? [Infinity];
    return {
      select(key, state) {
        const found: Run[] = [];
        const before = (revision: number) => ledger.stamps.lastChange(key, revision - 1);
        for (let one = before(state.revision + 1); one !== undefined; one = before(one.step.revision)) {
          const { keys: left, revision } = one.step;
          if (!contains(range, key) || revision <= state.floor) break;
          if (left.get(key) !== null || !isBy(seenBy(viewerOf(actor), one.author), filter.by)) continue;
          if (revision > Math.min(...afters) && revision <= Math.max(...upTos)) found.push({ revision });
          if (revision > Math.max(...afters, ledger.last.floor) && revision <= Math.min(...upTos))
            return found;
        }
        return [...found, { revision: 0 }];
      },
      mayFailWith: {
        // The pages after the first are read at the first page's revision.
        COMPACTED:
          from.revision < ledger.last.floor ||
          [...(first ?? []), ...(last ?? [])].some(isGone(ledger.last.floor)),
      },
      mustFail: [first, last].some((places) => places?.every(isGone(from.floor))),
    };
  };
  return takeBack(
    scene,
    actor,
    { undelete: keys, ...filter },
    (options) => client.undelete(keys, { ...filter, ...options }),
    mean,
  );
}

export function revert(scene: Scene, actor: Actor): Promise<void> {
  const { ledger } = scene;
  const { client, random } = actor;
  const { keys, range } = drawKeys(random);
  // Only a long period has several runs of one key.
  const early = Math.min(ledger.last.revision, Math.max(ledger.last.floor + 1, ledger.last.revision - 100));
  const [fromRevision, toRevision] = [random.chance(0.7), false]
    .map((isEarly) => (isEarly ? early : (drawChange(scene, random)?.step.revision ?? 1)))
    .sort((a, b) => a - b) as [number, number];
  const [since, until] = [0, 1].map(() => drawTime(scene, random)).sort((a, b) => +a - +b) as [Date, Date];
  const filter: RevertOptions = {
    ...random.pick<RevertOptions>([
      { fromRevision },
      { fromRevision, toRevision },
      { since },
      { since, until },
    ]),
    ...(random.chance(0.7) && { by: random.pick(["shop", "bob", random.pick(AUTHORS)]) }),
    keepUndos: random.chance(0.5),
  };
  const isSelected = (one: Stamped): boolean =>
    isBy(seenBy(viewerOf(actor), one.author), filter.by) && !(filter.keepUndos === true && isUndo(one));
  const mean = (from: Step): Meaning => {
    const at = (revision: number) => [{ revision, isTooEarly: false }];
    const afters = filter.since
      ? placesOf(scene, new Date(Math.max(0, +since - 1)), from)
      : at(fromRevision - 1);
    const ends = filter.until ? placesOf(scene, until, from) : filter.toRevision ? at(toRevision) : [];
    // A key's runs change only when the key does.
    const known = new Map<string, Run[]>();
    const runsOf = (key: Uint8Array, to: number): Run[] => {
      const changes = changesOf(ledger, key, {
        from: Math.min(...afters.map(({ revision }) => revision)) + 1,
        to,
      });
      const cuts = (places: readonly { revision: number }[]) => [
        ...new Set(
          places.map(({ revision }) => changes.findLastIndex(({ step }) => step.revision <= revision) + 1),
        ),
      ];
      // Without an end, the first page fixes one at some moment of the call.
      const lasts = cuts(ends.length > 0 ? ends : statesSince(scene, from));
      return cuts(afters).flatMap((first) =>
        lasts.map((last) =>
          runOfRevert(key, changes.slice(first), (one) => changes.indexOf(one) < last && isSelected(one)),
        ),
      );
    };
    return {
      select(key, state) {
        const to = contains(range, key)
          ? (ledger.stamps.lastChange(key, state.revision)?.step.revision ?? 0)
          : 0;
        const name = `${to} ${textOf(key)}`;
        if (!known.has(name)) known.set(name, runsOf(key, to));
        return known.get(name) ?? [];
      },
      tolerated: ["changed", "queue"],
      mayFailWith: {
        COMPACTED: from.revision < ledger.last.floor || [...afters, ...ends].some(isGone(ledger.last.floor)),
        FUTURE_REVISION: toRevision > from.revision,
      },
      mustFail: afters.every(isGone(from.floor)),
    };
  };
  return takeBack(
    scene,
    actor,
    { revert: keys, ...filter },
    (options) => client.revert(keys, { ...filter, ...options }),
    mean,
  );
}

async function takeBack(
  scene: Scene,
  actor: Actor,
  what: object,
  send: (options: UndoOptions) => Promise<UndoResult & Pick<RevertResult, "partlyReverted">>,
  mean: (from: Step) => Meaning,
): Promise<void> {
  const { claims, examiner, ledger } = scene;
  const mode = { partial: actor.random.chance(0.5), dryRun: actor.random.chance(0.25) };
  const [from, claim] = [examiner.known, claims.sending(actor)];
  const before = ledger.last.revision;
  const progress: UndoProgress[] = [];
  let isConflict = false;
  const answer = await examiner.ask<Awaited<ReturnType<typeof send>>>("write", () =>
    send({ ...mode, onProgress: (one) => void progress.push(one) }).catch((error: unknown) => {
      isConflict = error instanceof RaftKvError && error.code === "UNDO_CONFLICT";
      if (isConflict) return (error as { readonly result: UndoResult }).result;
      throw error;
    }),
  );
  if (answer === undefined) return void unanswered.add(actor);
  const meaning = mean(from);
  const demand = (holds: boolean, problem: string): void => {
    if (!holds)
      throw new Error(
        `an undo ${problem}: ${shown({ ...what, ...mode })} of ${actor.name} after entry ${from.index} gets ${shown(answer)}`,
      );
  };
  if (answer instanceof RaftKvError)
    return demand(meaning.mayFailWith[answer.code] === true, "fails without a reason");
  demand(!meaning.mustFail, "does not fail");
  const { restored, revisions, skipped, unchanged } = answer;
  const mustStop =
    skipped.some(({ reason }) => meaning.tolerated?.includes(reason) !== true) &&
    !mode.partial &&
    !mode.dryRun;
  demand(isConflict === mustStop, "is wrong about a conflict");

  for (const { author, step } of unanswered.has(actor) ? [] : ledger.stamps.byRevision.values())
    if (step.revision > before && step.command?.kind === "undo" && author?.client === actor.name)
      demand(revisions.includes(step.revision), `writes revision ${step.revision} without saying so`);

  const keys = answer.keys.map(textOf);
  const options = new Map(KEYS.map((key) => [key, optionsOf(scene, key, from, meaning)]));
  const written: string[] = [];
  for (const revision of revisions) {
    const step = ledger.stamps.byRevision.get(revision)?.step as Step;
    claims.byRevision.set(revision, claim);
    if (step.index > examiner.known.index) examiner.known = step;
    for (const { key } of step.changes) {
      const sent =
        step.command?.kind === "undo"
          ? step.command.changes.find((one) => textOf(one.key) === textOf(key))
          : undefined;
      const run = `${sent?.revision} to ${sent?.last ?? sent?.revision}`;
      demand(options.get(textOf(key))?.selected.has(run) === true, `reverses revisions ${run}`);
      written.push(textOf(key));
    }
  }
  demand(
    restored === keys.length && written.join() === (mode.dryRun ? "" : keys.join()),
    "misreports its writes",
  );

  let [doneMin, doneMax] = [0, 0];
  for (const [key, { remains, verdicts }] of options) {
    const told = keys.includes(key) ? "restore" : skipped.find((one) => textOf(one.key) === key)?.reason;
    const mayBeSilent = verdicts.has("none") || (mustStop && verdicts.has("restore"));
    demand(
      told === undefined ? mayBeSilent || verdicts.has("done") : verdicts.has(told),
      `treats ${key} not as ${[...verdicts].join(" or ")}`,
    );
    const isNamed = answer.partlyReverted?.map(textOf).includes(key) === true;
    if (isNamed || told === "restore") demand(remains.has(isNamed), `is wrong about what remains in ${key}`);
    if (told === undefined && verdicts.has("done"))
      [doneMin, doneMax] = [doneMin + Number(!mayBeSilent), doneMax + 1];
  }
  demand(unchanged >= doneMin && unchanged <= doneMax, "miscounts the unchanged keys");
  const { checked = -1, done = 0, total = null } = progress.at(-1) ?? {};
  demand(
    mustStop || (checked === restored + unchanged + skipped.length && done === (total ?? 0)),
    "misreports its progress",
  );
}

/** Each key is selected at some moment of the call, and gets its verdict then or later. */
function optionsOf(
  scene: Scene,
  name: string,
  from: Step,
  meaning: Meaning,
): { readonly selected: Set<string>; readonly verdicts: Set<string>; readonly remains: Set<boolean> } {
  const { model, stamps } = scene.ledger;
  const key = Buffer.from(name);
  const runs = new Map<string, Run>();
  const [selected, verdicts] = [new Set<string>(), new Set<string>()];
  for (const state of statesSince(scene, from)) {
    for (const run of meaning.select(key, state))
      if (run.revision <= state.revision) {
        selected.add(`${run.revision} to ${run.last ?? run.revision}`);
        runs.set(shown(run), run);
      }
    for (const run of runs.values()) {
      const world = { ...state, keysAt: (at: number) => model.keysAt(at) };
      const last = stamps.lastChange(key, state.revision);
      const verdict =
        run.revision === 0
          ? "none"
          : undoVerdict({ key, ...run }, world, last?.step.revision ?? 0, isExpiry(last));
      // The check leaves a touched key alone, rather than delete it.
      if (verdict === "expired" && run.wasTouched === true && name !== QUEUE_KEY) {
        verdicts.add("changed");
        continue;
      }
      // The write of a run deletes such a key, and only the check of an undo skips it.
      if (verdict === "expired" && run.last !== undefined && name !== QUEUE_KEY) {
        verdicts.add("restore");
        if (meaning.tolerated !== undefined) continue;
      }
      if (name === QUEUE_KEY && verdict === "done" && meaning.tolerated !== undefined) verdicts.add("none");
      else verdicts.add(name === QUEUE_KEY && verdict !== "none" && verdict !== "done" ? "queue" : verdict);
    }
  }
  const remains = new Set([...runs.values()].map(({ hasRemains = false }) => hasRemains));
  return { selected, verdicts, remains };
}
