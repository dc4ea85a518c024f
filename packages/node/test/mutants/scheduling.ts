import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const TESTS = "service/scheduling/client-admission";
const queue = mutantsIn("scheduling/fair-queue.ts", TESTS);
const anticipation = mutantsIn("scheduling/anticipation.ts", TESTS);
const scheduler = mutantsIn("scheduling/scheduler.ts", TESTS);
const active = mutantsIn("scheduling/active-clients.ts", TESTS);
const admission = mutantsIn("service/scheduling/client-admission.ts", TESTS);

/** Errors in whose work begins next, and when: unfair shares, lost wake-ups, leaked counts and needless waits. */
export const SCHEDULING: readonly Mutant[] = [
  queue("C5", "clients get equal numbers of jobs, whatever these cost", [
    "this.charge(flow, job.cost);",
    "this.charge(flow, 1);",
  ]),
  queue("C5", "a client that has been idle makes up for its absence", [
    "Math.max(flow.servedTo, this.#virtualTime);\n    if",
    "flow.servedTo;\n    if",
  ]),
  queue("C5", "a client pays later for the work that it did while nobody waited", [
    "    if (this.#flows.length === 0) this.#virtualTime = startAt;\n",
    "",
  ]),
  anticipation("C5", "a flood yields without spending its credit", [
    "isYielding ? nowMs : Infinity",
    "Infinity",
  ]),
  anticipation("C5", "the last of many writers yields after each of the others", [
    "< WAIT_MS_MAX",
    "< WAIT_MS_MAX * 99",
  ]),
  anticipation("C5", "a large job begins just before a light request is due", [
    "nowMs + YIELD_FACTOR *",
    "nowMs + 0 *",
  ]),
  scheduler("C5", "a yield ends only with the poll that was planned first", [
    " && this.#retry.atMs < atMs + 1",
    " && atMs > 0",
  ]),
  scheduler("C5", "the scheduler polls only once whether the smaller clients have fallen silent", [
    "      this.#retry = null;\n",
    "",
  ]),
  active("C5", "a client of middling demand hides a light one", [
    "demand < this.#smallest.demand",
    "demand !== this.#smallest.demand",
  ]),
  active("C5", "a light client is forgotten whenever it pauses", [
    "2 * (nowMs - this.#firstMs)",
    "0 * this.#firstMs",
  ]),
  scheduler("C5", "each heavy client gets the whole of the requests as its share", [
    "this.#limits.requests / clients",
    "this.#limits.requests",
  ]),
  scheduler("C5", "a long scan is counted out twice, so heavy reads run side by side for ever", [
    "      counted = 0;\n",
    "",
  ]),
  scheduler("C5", "the reads give way to a light request that waits among them", [
    "queuedSmallReads > 0",
    "queuedSmallReads < 0",
  ]),
  scheduler("C5", "a socket's small deliveries add up over the turns, until it is paused", [
    "(socket.turn === this.#turn ? socket.turnBytes : 0) + bytes",
    "socket.turnBytes + bytes",
  ]),
  scheduler("C5", "reads that have found the turn full are not begun in the next", [
    "    this.reads.advance();\n  };",
    "  };",
  ]),
  admission("C5", "a new request passes those of its client that wait", [
    "    if (this.isWaiting) return false;\n",
    "",
  ]),
  admission("C5", "a small request passes its client's large one that waits for capacity", [
    "payload === 0 && flow.length === 0",
    "payload === 0",
  ]),
  admission("C5", "a small request waits for capacity for bytes once its client's large one has begun", [
    "if (payload > 0) while (",
    "if (payload < 0) while (",
  ]),
  admission("C5", "a client whose requests end cannot fill its share beside another's slow ones", [
    "this.#requestFlow.length > 0 && this.#account.requests < this.#scheduler.share",
    "this.#requestFlow.length > 0 && this.#account.requests === 0",
  ]),
  admission("C5", "a client whose requests once had to wait stays heavy for ever", [
    "      if (!this.isWaiting) this.#backlog = 0;\n",
    "",
  ]),
  admission("C5", "the waiting reads of a closed client keep heavy reads from giving way", [
    "-this.#account.queuedSmallReads",
    "0",
  ]),
  admission("C5", "a flood cannot use the pauses of a light client", [
    "=== 0 && this.isLight",
    "< 0 && this.isLight",
  ]),
];
