/** A batch that fails runs its handlers again, so a larger one is tried only after this many commits. */
const COMMITS_UNTIL_GROWTH = 100;

/** How many records a consumer puts into one transaction: `batchSize`, or fewer while such batches fail. */
export class BatchLimit {
  readonly #max: number;
  #commits = 0;
  records: number;

  constructor(batchSize: number) {
    this.#max = batchSize;
    this.records = batchSize;
  }

  lowerTo(records: number): void {
    this.records = records;
    this.#commits = 0;
  }

  committed(): void {
    this.#commits += 1;
    if (this.#commits % COMMITS_UNTIL_GROWTH === 0) this.records = Math.min(this.#max, 2 * this.records);
  }
}
