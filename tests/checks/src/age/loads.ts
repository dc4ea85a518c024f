import { randomBytes } from "node:crypto";
import type { Client } from "@raftkv/client";

export const LOCKS = 8;
const VALUE = "x".repeat(100);
const DOCUMENT = randomBytes(300_000);

/** Does the work between two checkpoints. The amount of live data stays the same from round to round. */
export type Round = (round: number) => Promise<unknown>;

export interface LoadContext {
  readonly client: Client;
  readonly connect: () => Promise<Client>;
  /** The number of locks, jobs or expiring keys in a round. */
  readonly uses: number;
}

const times = (count: number, act: (at: number) => Promise<unknown>): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, (_, at) => act(at)));

export const LOADS = {
  async puts({ client }) {
    return (round) => client.put(`setting/${round % 100}`, VALUE);
  },

  async counters({ client }) {
    return (round) => client.increment(`count/${round % 100}`);
  },

  async locks({ client, uses }) {
    return () => times(uses, (at) => client.withLock(`lock/${at % LOCKS}`, async () => undefined));
  },

  async jobs({ client, uses }) {
    const queue = client.queue("mail");
    let [left, done] = [0, (): void => undefined];
    queue.work(async () => void (--left <= 0 && done()), { concurrency: uses });
    return (round) => {
      left = uses;
      const worked = new Promise<void>((resolve) => (done = resolve));
      return Promise.all([worked, times(uses, (at) => queue.add({ round, at }))]);
    };
  },

  async expiry({ client, uses }) {
    return (round) => times(uses, (at) => client.put(`session/${round}/${at}`, VALUE, { ttlSeconds: 1 }));
  },

  async clients({ connect }) {
    return async (round) => {
      if (round % 4 !== 0) return;
      const client = await connect();
      const lease = await client.lease({ ttlSeconds: 10 });
      client.watch(`instance/${round}`);
      await client.put(`instance/${round}`, VALUE, { lease });
      await client.close();
    };
  },

  async streams({ client }) {
    const events = client.stream("events");
    await events.create({ keepRecords: 100 });
    return async (round) => {
      await events.append([{ body: VALUE }, { body: VALUE }]);
      if (round % 10 !== 0) return;
      const chat = client.stream(`chat-${round}`);
      await chat.create();
      await chat.append([{ body: VALUE }]);
      await chat.delete();
    };
  },

  /** The small keys outlive the large values between which they were written. */
  async sizes({ client }) {
    return (round) =>
      Promise.all([
        client.put("catalog", DOCUMENT.subarray(0, round % 16 === 0 ? undefined : 3_000)),
        times(2, (at) => client.put(`edit/${round % 1_000}/${at}`, "ann")),
      ]);
  },
} satisfies Record<string, (context: LoadContext) => Promise<Round>>;
