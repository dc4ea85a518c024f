import { setImmediate as nextTurn } from "node:timers/promises";
import { Random, seed } from "@raftkv/kit";
import { expect } from "chai";
import { Mirror } from "../../dist/mirror/mirror.js";

/** Each key's value is the revision of its last put. */
type State = Record<string, number>;

/**
 * Stands in for a client. Its watch delivers an event only when the test calls `deliver`, so reads can overtake the
 * watch, which they seldom do on a network. `states[r]` holds the mirrored keys at revision r.
 */
class ModelStore {
  readonly states: State[] = [{}, {}];
  readonly #undelivered: object[] = [];
  deliver = (): void => {};

  get revision(): number {
    return this.states.length - 1;
  }

  /** Adds a revision that puts or deletes a mirrored key, or that changes only a key outside the mirrored range. */
  change(random: Random): void {
    const [state, name] = [{ ...this.states.at(-1) }, random.pick(["a", "b", "outside"])];
    const revision = this.states.push(state) - 1;
    if (name === "outside") return;
    const isDeletion = name in state && random.chance(0.3);
    const kv = isDeletion ? null : { value: Buffer.from(String(revision)), version: name in state ? 2 : 1 };
    if (isDeletion) delete state[name];
    else state[name] = revision;
    this.#undelivered.push({ key: Buffer.from(name), revision, kv });
  }

  rangePages = () => [{ revision: 1, entries: [] }];
  count = async (_: unknown, { revision = 0 }) => Object.keys(this.states[revision] ?? {}).length;
  getRange = async (_: unknown, { minModRevision = 0 }) => ({
    revision: this.revision,
    entries: Object.values(this.states.at(-1) ?? {}).filter((revision) => revision >= minModRevision),
  });
  watch = () => this;

  async *transactions(): AsyncGenerator<object[]> {
    for (;;) {
      await new Promise<void>((resolve) => (this.deliver = resolve));
      if (this.#undelivered.length > 0) yield this.#undelivered.splice(0, 1);
    }
  }
}

describe("Mirror, compared with a model of the store (F6)", () => {
  it("always holds the keys of its revision, however reach() overtakes the watch", async () => {
    const random = new Random(seed());
    for (let run = 0; run < 300; run += 1) {
      const store = new ModelStore();
      const around = { client: store as never, closed: new AbortController().signal, timeoutMs: 600_000 };
      const mirror = await Mirror.open(around, { prefix: "" }, {});
      const steps = [
        () => store.change(random),
        () => store.deliver(),
        () => void mirror.reach(store.revision).catch(() => {}),
      ];
      try {
        for (let step = 0; step < 20; step += 1) {
          random.pick(steps)();
          if (random.chance(0.7)) await nextTurn();
          const held = Object.fromEntries([...mirror].map(([key, value]) => [key, Number(value)]));
          expect(held).to.deep.equal(store.states[mirror.revision]);
        }
      } finally {
        mirror.close();
      }
    }
  });
});
