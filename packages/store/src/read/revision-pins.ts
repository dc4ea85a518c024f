/** Revisions that are being read over several turns: what they need is not collected meanwhile. And whether a snapshot of all is open. */
export class RevisionPins {
  readonly #pins = new Set<{ readonly revision: number }>();
  #lowest = Number.POSITIVE_INFINITY;
  #snapshots = 0;
  /** Told when a pin or a snapshot goes. */
  onRelease: () => void = () => undefined;

  /** The lowest revision that is being read; infinite when none is. */
  get lowest(): number {
    return this.#lowest;
  }

  get hasSnapshot(): boolean {
    return this.#snapshots > 0;
  }

  /** Returns what is to be called once, when it is closed. */
  snapshotOpened(): () => void {
    this.#snapshots += 1;
    return () => {
      this.#snapshots -= 1;
      this.onRelease();
    };
  }

  /** Holds on to what stands at `revision` until what it returns is called. */
  hold(revision: number): () => void {
    const pin = { revision };
    this.#pins.add(pin);
    this.#lowest = Math.min(this.#lowest, revision);
    return () => {
      if (!this.#pins.delete(pin)) return;
      // Asked for at the end of each read, of which there are thousands while clients hold as many revisions.
      if (revision === this.#lowest) this.#lowest = this.#findLowest();
      this.onRelease();
    };
  }

  /** Holds on to what stands at `revision` while `read` runs. */
  async during<Result>(revision: number, read: () => Promise<Result>): Promise<Result> {
    const release = this.hold(revision);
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
