import { ChangePlace } from "../record/change-place.js";
import type { ChangeMemory } from "./change-memory.js";
import { compareKeyPlaces } from "./sort-by-key.js";
import type { UnsettledLayer } from "./unsettled.js";
import type { Version } from "../record/version.js";

const FIRST_KEY = Buffer.alloc(0);

/** The latest changes of a layer's keys as they were at one moment, in order. */
export class CapturedLayer {
  readonly #changes: ChangeMemory;
  readonly #addresses: Iterator<number, void, void>;
  #address: number | undefined;
  readonly place = new ChangePlace();

  constructor({ changes, slots }: UnsettledLayer) {
    changes.lend();
    this.#changes = changes;
    this.#addresses = slots.captured().in(FIRST_KEY, null);
    this.pass();
  }

  get hasMore(): boolean {
    return this.#address !== undefined;
  }

  take(): Version {
    const version = this.#changes.version(this.#address ?? 0);
    this.pass();
    return version;
  }

  pass(): void {
    this.#address = this.#addresses.next().value ?? undefined;
    if (this.#address !== undefined) this.#changes.locate(this.#address, this.place);
  }

  *versions(): Generator<Version, void, void> {
    while (this.hasMore) yield this.take();
  }
}

/** Both in one order; of a key that is in both the version in `upper`. */
export function* merged(upper: CapturedLayer, lower: CapturedLayer): Generator<Version, void, void> {
  while (upper.hasMore && lower.hasMore) {
    const order = compareKeyPlaces(upper.place, lower.place);
    if (order === 0) lower.pass();
    yield order > 0 ? lower.take() : upper.take();
  }
  yield* upper.versions();
  yield* lower.versions();
}
