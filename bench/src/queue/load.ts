// What the parts of the queue's benchmark share.
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Turns } from "../by-turns/turns.js";
import { addressesOf, withSide } from "../running.js";
import { raftkv } from "../sides/raftkv.js";

export const DATA = { to: "ann@example.com", order: 12_345 };

export function withClient(
  turns: Turns,
  body: (client: Client, endpoints: string[]) => Promise<void>,
): Promise<void> {
  const options = {
    directory: turns.options.directory,
    nodes: 3,
    signal: turns.signal,
    profileDirectory: null,
  };
  return withSide(raftkv, options, async (running) => {
    const endpoints = addressesOf(running);
    const client = await connect({ endpoints, timeoutMs: 60_000 });
    try {
      await body(client, endpoints);
    } finally {
      await client.close();
    }
  });
}

export async function repeat(count: number, callers: number, act: () => Promise<unknown>): Promise<void> {
  let left = count;
  const caller = async (): Promise<void> => {
    while ((left -= 1) >= 0) await act();
  };
  await Promise.all(Array.from({ length: callers }, caller));
}
