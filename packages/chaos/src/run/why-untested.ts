// Explains why a run of `raftkv chaos` in which nothing failed still proves nothing. Its verdict is then INCOMPLETE.
import type { Stage } from "./stage.js";

export const NEVER_CONNECTED =
  "never connected to the scratch cluster, so it may not take its addresses from RAFTKV_ENDPOINTS";

/** Returns the reason, or null if the run has tested enough. */
export function whyUntested(stage: Stage): string | null {
  const { links, met, plan, requests } = stage;
  if (plan.isService && !requests.hasAny) return whyNoRequest(stage);
  const unmet = plan.faults.map(({ name }) => name).filter((name) => !met.has(name));
  if (unmet.length === 0) return null;
  if (links.opened === 0) return `the program ${NEVER_CONNECTED}`;
  return plan.repeats || plan.isService
    ? `the program did not meet ${unmet.join(", ")}: it had no connection then, or no effect was seen; --faults chooses fewer`
    : `the program ended before it met ${unmet.join(", ")}: add --repeat, or choose fewer with --faults`;
}

function whyNoRequest({ links, plan }: Stage): string {
  const advice = plan.load === null ? "give it work with --load" : "--load does not make it use the cluster";
  if (links.opened === 0) return `the program ${NEVER_CONNECTED}, or nobody called it: ${advice}`;
  return `the program made no request, so nothing was tested: ${advice}`;
}
