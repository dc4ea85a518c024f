// What all changes share: a click acts once, and a lost reply is followed by a look at what has happened.
import { CallError } from "./calls.js";

export const UNKNOWN = ["NO_ANSWER", "OUTCOME_UNKNOWN"];
const IN_DOUBT =
  "The attempt that got no answer may have been made, but something has changed since. Look at it again.";
/** The changes whose replies were lost. They outlast their forms, as drafts do. */
export const inDoubt = new Set<string>();
/** Nobody who aims at a button reacts to its move in less than this. */
const REACTION_MS = 500;
let movedMs = -Infinity;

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
  if ((event.detail > 1 && hits("button:not(.turns-page)")) || (hasMoved && hits(".actions button"))) {
    event.stopPropagation();
    event.preventDefault();
  }
}

/**
 * Sends the change that `identity` describes. Once a reply has been lost, a failure no longer shows that nothing was
 * done, so `isMade` then reads back whether things are as the user wanted.
 */
export async function change(
  identity: unknown[],
  send: () => Promise<unknown>,
  isMade: () => Promise<boolean>,
) {
  const id = JSON.stringify(identity);
  try {
    await send();
  } catch (error) {
    const { code } = error as CallError;
    if (UNKNOWN.includes(code)) inDoubt.add(id);
    if (!inDoubt.has(id)) throw error;
    const isOutdated = code === "CONFLICT" || code === "JOB_NOT_FOUND";
    if (!(await isMade().catch(() => false))) throw isOutdated ? new CallError("CONFLICT", IN_DOUBT) : error;
  }
  inDoubt.delete(id);
}
