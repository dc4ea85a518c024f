/** Rejects after `limitMs` with an error that names `what` was awaited. A later result of `promise` is ignored. */
export async function within<T>(limitMs: number, what: () => string, promise: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`given up: waited for ${what()}`)), limitMs);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

/** An overall time limit that applies to every wait of a run, so that the run cannot hang. */
export class RunLimit {
  /** Why the run was given up early, or null. */
  hopeless: string | null = null;
  readonly #endMs: number;
  #giveUp: (error: Error) => void = () => {};
  readonly #givenUp = new Promise<never>((_, reject) => (this.#giveUp = reject));

  constructor(limitMs: number) {
    this.#endMs = performance.now() + limitMs;
    this.#givenUp.catch(() => {});
  }

  /** Ends every wait, because the run cannot reach a verdict in time. */
  giveUp(why: string): void {
    this.hopeless ??= why;
    this.#giveUp(new Error(this.hopeless));
  }

  /** @throws {Error} if the run's time is up. The message names `what` was awaited. */
  wait<T>(what: () => string, promise: Promise<T>): Promise<T> {
    if (this.#endMs === Infinity) return promise;
    return within(Math.max(this.#endMs - performance.now(), 0), what, Promise.race([this.#givenUp, promise]));
  }
}
