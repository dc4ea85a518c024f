// Instances register, change their values, fail their checks and take over each other's keys, while another client
// deletes and overwrites those keys. Every live instance must be back once the faults are over (C24).
import type { Client, Registration } from "@raftkv/client";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Ledger } from "../../ledger/ledger.js";
import type { Stage, Workload } from "../workload.js";

const NAME = "registry";
/** Two of the instances share a key. */
const KEYS = ["a", "b", "c", "c"].map((name) => `${NAME}/${name}`);
const TTL_MS = 1_500;

interface Instance {
  readonly key: string;
  value: string;
  isHealthy: boolean;
  registration: Registration | null;
}

const RUNS = new WeakMap<Ledger, Instance[]>();

export const registry: Workload = {
  name: NAME,
  faults: ["client-link", "kill"],
  async start(stage) {
    const { ledger, load, pauseMs } = stage;
    const examiner = new Examiner(NAME, stage);
    const instances = KEYS.map((key): Instance => ({ key, value: "", isHealthy: true, registration: null }));
    RUNS.set(ledger, instances);
    for (const instance of instances) {
      const [client, random] = [await load.client(), stage.random.fork()];
      load.loop(random, Math.max(pauseMs, TTL_MS / 2), async () => {
        await examiner.ask("write", () => act(stage, client, instance, random));
      });
    }
    const [intruder, random] = [await load.client(), stage.random.fork()];
    load.loop(random, TTL_MS, async () => {
      const key = random.pick(KEYS);
      const lease = ledger.last.keys.get(Buffer.from(key))?.lease ?? 0;
      const intrude = random.pick<() => Promise<unknown>>([
        () => intruder.delete({ prefix: `${NAME}/` }),
        () => intruder.put(key, "data"),
        () => (lease === 0 ? intruder.delete(key) : intruder.revokeLease(lease)),
      ]);
      await examiner.ask("write", intrude);
    });
  },
  async finish({ ledger }) {
    const live = (RUNS.get(ledger) ?? []).filter(({ registration }) => registration !== null);
    const stored = (key: string) => ledger.last.keys.get(Buffer.from(key));
    const isRight = ({ key }: Instance): boolean => {
      const healthy = live.filter((one) => one.key === key && one.isHealthy);
      const owners = live.filter((one) => one.key === key && one.registration?.registered === true);
      const kv = stored(key);
      if (healthy.length === 0) return owners.length === 0 && (kv?.lease ?? 0) === 0;
      const value = Buffer.from(kv?.value ?? []).toString();
      return (
        owners.length === 1 && owners[0]?.isHealthy === true && owners[0].value === value && kv?.lease !== 0
      );
    };
    const revisions = (): string => KEYS.map((key) => stored(key)?.modRevision).join();
    await until("every live instance has its key, and nobody fights over one", async () => {
      const before = revisions();
      await pause(TTL_MS);
      return live.every(isRight) && revisions() === before;
    });
    // An instance that has given way leaves first, and must not take the other one's key with it.
    for (const { key, registration } of live.toSorted(
      (a, b) => Number(a.registration?.registered) - Number(b.registration?.registered),
    )) {
      const [before, wasOwner] = [stored(key), registration?.registered === true];
      await registration?.[Symbol.asyncDispose]();
      if (!wasOwner && before !== null && stored(key) === null)
        throw new Error(`an idle instance deletes ${key}`);
    }
    await until("the keys are gone", () => KEYS.every((key) => (stored(key)?.lease ?? 0) === 0));
  },
  judge: judgedAtOnce,
};

async function act({ ledger }: Stage, client: Client, instance: Instance, random: Random): Promise<void> {
  const { key, registration } = instance;
  const choice = random.fraction();
  if (registration !== null && choice < 0.15) {
    instance.registration = null;
    await registration.close();
    if (registration.registered) throw new Error(`${key} is registered after its close`);
  } else if (registration !== null && choice < 0.4) {
    instance.isHealthy = random.chance(0.6);
  } else {
    const [value, { index }] = [`value ${random.below(1e9)}`, ledger.last];
    const earlier = instance.value;
    instance.value = value;
    const options = { ttlSeconds: TTL_MS / 1000, health: () => instance.isHealthy };
    if (registration === null) instance.registration = await client.register(key, value, options);
    else
      await registration.update(value).catch((error: unknown) => {
        // A refused update leaves the earlier value in force.
        instance.value = earlier;
        throw error;
      });
    const wasStored = ledger.steps
      .slice(index)
      .some(({ keys }) => Buffer.from(keys.get(Buffer.from(key))?.value ?? []).toString() === value);
    if (instance.registration?.registered === true && !wasStored)
      throw new Error(`${key} is registered, but has never had "${value}"`);
  }
}
