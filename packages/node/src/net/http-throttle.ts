import type { ServerResponse } from "node:http";
import { pauseAfterTurn } from "../pace/pause.js";

interface Waiting {
  readonly response: ServerResponse;
  readonly answer: () => void;
}

/**
 * Answers HTTP requests one by one, with a pause after each: the metrics alone take some milliseconds, and a caller that polls
 * without end must not take the node from its clients (C5, C7). `ConnectionGate` limits how many may wait.
 */
export class HttpThrottle {
  #waiting: Waiting[] = [];
  #isPaused = false;

  add(response: ServerResponse, answer: () => void): void {
    if (this.#isPaused) this.#waiting.push({ response, answer });
    else this.#begin(answer);
  }

  #begin(answer: () => void): void {
    this.#isPaused = true;
    pauseAfterTurn(() => this.#next());
    answer();
  }

  #next(): void {
    this.#isPaused = false;
    // A request whose caller has gone costs nothing more.
    let next = this.#waiting.shift();
    while (next?.response.destroyed === true) next = this.#waiting.shift();
    if (next !== undefined) this.#begin(next.answer);
  }
}
