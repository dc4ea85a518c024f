import { setImmediate as nextTurn } from "node:timers/promises";
import { Random, seed } from "@raftkv/kit";
import { expect } from "chai";
import { Mirror } from "../../dist/mirror/mirror.js";

/** Each key's value is the revision of its last put. */
type State = Record<string, number>;

/**
 * Stands in for a client. Its watch delivers an event only when the test asks for it, so reads can overtake the watch,
 * which they seldom do on a network.
 */
class ModelStore {
  /** `states[r]` holds the mirrored keys at revision r. The store starts empty, at revision 1. */
  readonly states: State[] = [{}, {}];
  readonly #undelivered: object[] = [];
  #wakeWatch = (): void => {};

  get revision(): number {
    return this.states.length - 1;
  }

  /** Adds a revision that puts or deletes a mirrored key, or that changes only a key outside the mirrored range. */
  changeRandomKey(random: Random): void {
    const name = random.pick(["a", "b", "outside"]);
    const state = { ...this.states.at(-1) };
    this.states.push(state);
    if (name === "outside") return;
    const { revision } = this;
    const key = Buffer.from(name);
    const exists = name in state;
    if (exists && random.chance(0.3)) {
      delete state[name];
      this.#undelivered.push({ key, revision, kv: null });
    } else {
      state[name] = revision;
      const kv = { value: Buffer.from(String(revision)), version: exists ? 2 : 1 };
      this.#undelivered.push({ key, revision, kv });
    }
  }

  deliverOneEvent(): void {
    this.#wakeWatch();
  }

  // A mirror calls the following methods of its client.
  rangePages = () => [{ revision: 1, entries: [] }];
  count = async (_: unknown, { revision = 0 }) => Object.keys(this.states[revision] ?? {}).length;
  getRange = async (_: unknown, { minModRevision = 0 }) => ({
    revision: this.revision,
    entries: Object.values(this.states.at(-1) ?? {}).filter((revision) => revision >= minModRevision),
  });
  watch = () => ({ transactions: () => this.#transactions() });

  async *#transactions(): AsyncGenerator<object[]> {
    for (;;) {
      await new Promise<void>((resolve) => (this.#wakeWatch = resolve));
      if (this.#undelivered.length > 0) yield this.#undelivered.splice(0, 1);
    }
  }
}

/** Takes 20 random steps with a new store and its mirror, and compares the two after each. */
async function runRandomSteps(random: Random): Promise<void> {
  const store = new ModelStore();
  const context = { client: store as never, closed: new AbortController().signal, timeoutMs: 600_000 };
  const mirror = await Mirror.open(context, { prefix: "" }, {});
  const actions = [
    () => store.changeRandomKey(random),
    () => store.deliverOneEvent(),
    // A `reach` that is still waiting rejects when the mirror is closed.
    () => void mirror.reach(store.revision).catch(() => {}),
  ];
  try {
    for (let step = 0; step < 20; step += 1) {
      const act = random.pick(actions);
      act();
      if (random.chance(0.7)) await nextTurn();
      const held = Object.fromEntries([...mirror].map(([key, value]) => [key, Number(value)]));
      expect(held).to.deep.equal(store.states[mirror.revision]);
    }
  } finally {
    mirror.close();
  }
}

describe("Mirror, compared with a model of the store (F6)", () => {
  it("always holds the keys of its revision, however reach() overtakes the watch", async () => {
    const random = new Random(seed());
    for (let run = 0; run < 300; run += 1) await runRandomSteps(random);
  });
});
