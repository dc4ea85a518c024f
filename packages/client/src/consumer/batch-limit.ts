/** A lowered limit doubles after this many commits. Growth is slow because an oversized batch must be redone. */
const COMMITS_UNTIL_GROWTH = 100;

/** The number of records that a consumer puts in one transaction: `batchSize`, or fewer after a batch has failed. */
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
