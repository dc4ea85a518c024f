// Explains why a run of `raftkv chaos` in which nothing failed still proves nothing. Its verdict is then INCOMPLETE.
import type { Callers } from "./callers.js";
import { mustMeetAll } from "./plan.js";
import type { Stage } from "./stage.js";

export const NEVER_CONNECTED =
  "never connected to the scratch cluster, so it may not take its addresses from RAFTKV_ENDPOINTS";

/** Returns the reason, or null if the run has tested enough. `callers` is null if no program was started. */
export function whyUntested(stage: Stage, callers: Callers | null): string | null {
  const { met, plan, requests } = stage;
  if (callers !== null && callers.loadFailure !== null) {
    const lastLine = callers.output.load.findLast((line) => line !== "");
    const printed = lastLine === undefined ? "" : `, and printed: ${lastLine}`;
    return `the load failed from start to end: ${callers.loadFailure}${printed}`;
  }
  if (plan.isService && !requests.hasAny) return whyNoRequest(stage);
  const kindsNeeded = mustMeetAll(plan) ? plan.faults.length : 1;
  return met.size < kindsNeeded ? whyUnmet(stage) : null;
}

function whyNoRequest({ links, plan }: Stage): string {
  const advice = plan.load === null ? "give it work with --load" : "--load does not make it use the cluster";
  if (links.opened === 0) return `the program ${NEVER_CONNECTED}, or nobody called it: ${advice}`;
  return `the program made no request, so nothing was tested: ${advice}`;
}

function whyUnmet({ links, met, plan, timeline }: Stage): string {
  if (links.opened === 0) return `the program ${NEVER_CONNECTED}`;
  if (timeline.spans.faults.length === 0 && !mustMeetAll(plan))
    return "the program ended before the first fault, so nothing was tested: add --repeat";
  const unmet = plan.faults.map(({ name }) => name).filter((name) => !met.has(name));
  const advice = mustMeetAll(plan) ? "" : "; nothing was tested: add --repeat";
  return `the program did not meet ${unmet.join(", ")}: it had no connection then, or no effect was seen${advice}`;
}
