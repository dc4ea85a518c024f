/** Counts open snapshots and tracks the revisions in use by reads, so that the garbage collector keeps their data. */
export class RevisionPins {
  readonly #pins = new Set<{ readonly revision: number }>();
  #lowest = Number.POSITIVE_INFINITY;
  #snapshots = 0;
  onRelease: () => void = () => undefined;

  get lowest(): number {
    return this.#lowest;
  }

  get hasSnapshot(): boolean {
    return this.#snapshots > 0;
  }

  /** Registers an open snapshot. Call the returned function exactly once, when the snapshot is closed. */
  snapshotOpened(): () => void {
    this.#snapshots += 1;
    return () => {
      this.#snapshots -= 1;
      this.onRelease();
    };
  }

  /** Pins `revision` until the returned function is called. */
  pin(revision: number): () => void {
    const pin = { revision };
    this.#pins.add(pin);
    this.#lowest = Math.min(this.#lowest, revision);
    return () => {
      if (!this.#pins.delete(pin)) return;
      // The minimum is cached because the collector needs it after every read, and there may be thousands of pins.
      if (revision === this.#lowest) this.#lowest = this.#findLowest();
      this.onRelease();
    };
  }

  async during<Result>(revision: number, read: () => Promise<Result>): Promise<Result> {
    const release = this.pin(revision);
    try {
      return await read();
    } finally {
      release();
    }
  }

  #findLowest(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const { revision } of this.#pins) lowest = Math.min(lowest, revision);
    return lowest;
  }
}
