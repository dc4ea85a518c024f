// What all changes share: a click acts once, the view is renewed, and a lost reply is followed by a look at what is
// stored.
import { CallError, call, isOutage, pause, renew } from "./calls.js";
import { shared } from "./shared.js";

/** Whether a change was saved. If what is stored does not prove either, a sentence says what is known. */
export type Finding = boolean | string;

/** A change whose reply was lost. `what` is a byte string, and `finding` is null until the node answers again. */
interface Doubt {
  readonly what: string;
  finding: Finding | null;
}

const UNKNOWN = ["NO_ANSWER", "OUTCOME_UNKNOWN"];
const SEVERAL_NODES =
  "It is not stored now, but several nodes answer at this address, and one may still save it.";
export const CHANGED_SINCE = "Something else has changed it since, which may have been before or after.";
/** Nobody who aims at a button reacts to its move in less than this. */
const REACTION_MS = 500;
let movedMs = -Infinity;

/** Doubts outlast their forms, as drafts do. */
export const doubts = shared<readonly Doubt[]>([]);
/** The last revision that the page has heard of, and the nodes that have answered it. */
export const heard = { revision: 0, nodes: new Set<string>() };

addEventListener("click", ignoreMisplacedPress, { capture: true });

export function noteMove(): void {
  movedMs = performance.now();
}

/**
 * The second half of a double click would hit whatever the first has moved under the pointer, such as the next job. So
 * would a click just after the outage's bar has moved the view.
 */
function ignoreMisplacedPress(event: MouseEvent): void {
  const hits = (selector: string): boolean => (event.target as Element).closest(selector) !== null;
  const hasMoved = performance.now() - movedMs < REACTION_MS;
  if ((event.detail > 1 && hits("button")) || (hasMoved && hits(".actions button"))) {
    event.stopPropagation();
    event.preventDefault();
  }
}

/**
 * Sends a change, and resolves with whether it is known to be saved. If a reply is lost, this waits for the node, and
 * then lets `look` read what is stored. `since` is a revision from before the change.
 * @throws {CallError} the change was refused.
 */
export async function change(
  what: string,
  send: () => Promise<unknown>,
  look: (since: number) => Promise<Finding>,
): Promise<boolean> {
  const since = heard.revision;
  doubts.set(doubts.get().filter(({ finding }) => finding === null));
  try {
    await send();
    return true;
  } catch (error) {
    if (!(error instanceof CallError && UNKNOWN.includes(error.code))) throw error;
    const doubt: Doubt = { what, finding: null };
    doubts.set([...doubts.get(), doubt]);
    doubt.finding = await readBack(error.attempt, () => look(since));
    doubts.set([...doubts.get()]);
    return doubt.finding === true;
  } finally {
    renew();
  }
}

async function readBack(attempt: number, look: () => Promise<Finding>): Promise<Finding> {
  try {
    heard.nodes.add((await call("settle", { attempt })).node);
    const finding = await look();
    return finding === false && heard.nodes.size > 1 ? SEVERAL_NODES : finding;
  } catch (thrown) {
    const error = thrown as CallError;
    const willPass = [...UNKNOWN, "UNAUTHENTICATED"].includes(error.code);
    if (!willPass && !isOutage(error.code)) return `The page could not look: ${error.message}`;
    await pause();
    return readBack(attempt, look);
  }
}

/** Reads back the deletion of a key that existed at the revision `since`. */
export async function lookAtDeletion(key: string, since: number): Promise<Finding> {
  const { entry } = await call("get", { key, revision: 0, known: 0 });
  return entry === null || (entry.createRevision > since && CHANGED_SINCE);
}

/** Reads back a put that was sent after the revision `since`. `isOurs` judges the key, if it has been written since. */
export async function lookAtPut(
  key: string,
  since: number,
  isOurs: (entry: { value: string | null; expires: boolean } | null) => boolean,
): Promise<Finding> {
  const { entry } = await call("get", { key, revision: 0, known: 0 });
  if (entry !== null && (entry.modRevision <= since || isOurs(entry))) return entry.modRevision > since;
  // Another write may have followed ours, or the key may have come and gone, which only the history shows.
  const { floor, next, rows } = await call("versions", { key, revision: 0 });
  // A put that compares the key can only be its first change.
  const first = rows.findLast(({ modRevision }) => modRevision > since);
  if (first === undefined)
    return rows.length === 0 && floor > since && "The key is missing, and its history is compacted.";
  const isCut = floor > since || (next ?? 0) > since;
  const made = isCut ? null : (await call("get", { key, revision: first.modRevision, known: 0 })).entry;
  return isOurs(made) || CHANGED_SINCE;
}
