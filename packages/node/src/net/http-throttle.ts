import type { ServerResponse } from "node:http";
import { pauseAfterTurn } from "../pace/pause.js";

interface Waiting {
  readonly response: ServerResponse;
  readonly answer: () => void;
}

/**
 * Answers HTTP requests one at a time, with a pause after each. Rendering the metrics takes milliseconds, so a tight
 * polling loop could otherwise starve the clients (C5, C7). `ConnectionGate` limits the length of the queue.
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
    let next = this.#waiting.shift();
    while (next?.response.destroyed === true) next = this.#waiting.shift();
    if (next !== undefined) this.#begin(next.answer);
  }
}
