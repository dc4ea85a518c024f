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
  readonly #endMs: number;

  constructor(limitMs: number) {
    this.#endMs = performance.now() + limitMs;
  }

  /** @throws {Error} if the run's time is up. The message names `what` was awaited. */
  wait<T>(what: () => string, promise: Promise<T>): Promise<T> {
    if (this.#endMs === Infinity) return promise;
    return within(Math.max(this.#endMs - performance.now(), 0), what, promise);
  }
}
