import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const TESTS = "service/scheduling/client-admission";
const queue = mutantsIn("pace/scheduling/fair-queue.ts", TESTS);
const way = mutantsIn("pace/scheduling/right-of-way.ts", TESTS);
const scheduler = mutantsIn("pace/scheduling/scheduler.ts", TESTS);
const smallest = mutantsIn("pace/scheduling/smallest-client.ts", TESTS);
const admission = mutantsIn("service/scheduling/client-admission.ts", TESTS);

/** Errors in whose work begins next, and when: unfair shares, lost wake-ups, leaked counts and needless waits. */
export const SCHEDULING: readonly Mutant[] = [
  queue("C5", "clients get equal numbers of jobs, whatever these cost", [
    "this.charge(line, job.cost);",
    "this.charge(line, 1);",
  ]),
  queue("C5", "a client that has been idle makes up for its absence", [
    "Math.max(line.servedTo, this.#virtualTime);\n    if",
    "line.servedTo;\n    if",
  ]),
  queue("C5", "a client pays later for the work that it did while nobody waited", [
    "    if (this.#lines.length === 0) this.#virtualTime = startAt;\n",
    "",
  ]),
  way("C5", "light clients keep the way until a writer has waited for a second", [
    "Math.min(turnEndMs, this",
    "Math.min(this",
  ]),
  way("C5", "the last of many writers waits for a turn of the light clients after each of the others", [
    ", queue.dueSinceMs + WAIT_MS_MAX)",
    ")",
  ]),
  way("C5", "a light request that waits for something else keeps the way", [
    "if (nowMs < askedAtMs + ANSWER_MS) return askedAtMs + ANSWER_MS;",
    "if (askedAtMs >= 0) return Infinity;",
  ]),
  way("C5", "the way is taken back only by the timer that was set first", [
    "if (untilMs < this.#timerAtMs) {",
    "if (this.#timer === null) {",
  ]),
  scheduler("C5", "the scheduler looks only once whether the smaller clients have fallen silent", [
    "      this.#isLookWanted = false;\n",
    "",
  ]),
  smallest("C5", "a client of middling demand hides a light one", [
    "smallest === null || demand < smallest.demand",
    "smallest === null || demand !== smallest.demand",
  ]),
  smallest("C5", "a client that turns heavy takes the light ones with it", [
    "this.#smallest?.client === client) this.#isOutgrown = true;",
    "this.#smallest?.client === client) this.#smallest = null;",
  ]),
  scheduler("C5", "each heavy client gets the whole of the requests as its share", [
    "requests / Math.max(1, heavy.clients));\n    return",
    "requests);\n    return",
  ]),
  scheduler("C5", "a long scan is counted out twice, so heavy reads run side by side for ever", [
    "      counted = 0;\n",
    "",
  ]),
  scheduler("C5", "a socket's small deliveries add up over the turns, until it is paused", [
    "(socket.turn === this.#turn ? socket.turnBytes : 0) + bytes",
    "socket.turnBytes + bytes",
  ]),
  scheduler("C5", "reads that have found the turn full are not begun in the next", [
    "    this.#input.advance();\n    this.reads.advance();",
    "    this.#input.advance();",
  ]),
  admission("C5", "a new request passes those of its client that wait", [
    "    if (this.isWaiting) return false;\n",
    "",
  ]),
  admission("C5", "a small request passes its client's large one that waits for room", [
    "payload === 0 && line.length === 0",
    "payload === 0",
  ]),
  admission("C5", "a small request waits for room for bytes once its client's large one has begun", [
    "if (payload > 0) while (",
    "if (payload < 0) while (",
  ]),
  admission("C5", "a client whose requests end cannot fill its share beside another's slow ones", [
    "this.#requestLine.length > 0 && this.#requests < this.#scheduler.share",
    "this.#requestLine.length > 0 && this.#requests === 0",
  ]),
  admission("C5", "a client whose requests once had to wait stays heavy for ever", [
    "      if (!this.isWaiting) this.#backlog = 0;\n",
    "",
  ]),
  admission("C5", "the waiting reads of a closed client keep heavy reads from giving way", [
    "    this.#countSmallReads(-this.#smallReads);\n",
    "",
  ]),
  admission("C5", "a light client with two requests in progress never gives the way back", [
    "way.began(this, nowMs);",
    "way.began(this.#requests === 0 ? this : {}, nowMs);",
  ]),
];
