import { readFileSync } from "node:fs";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { connectEcho } from "../echo/client.js";

/** A connection to the system under load. */
export interface Target {
  put(key: string, value: Uint8Array): Promise<unknown>;
  /** @throws {Error} the key does not exist. Read benchmarks only read keys that were put before. */
  get(key: string, consistency: "linearizable" | "serializable"): Promise<unknown>;
  /** The raftkv client, or null for the echo server. */
  readonly client: Client | null;
  close(): Promise<void>;
}

/** Returns the raftkv client. @throws {Error} the target is the echo server. */
export function clientOf({ client }: Target): Client {
  if (client === null) throw new Error("the bare echo can put and get alone");
  return client;
}

export type TargetKind = "raftkv" | "echo";

export async function connectTarget(
  kind: TargetKind,
  endpoints: readonly string[],
  timeoutMs: number,
  [user, passwordFile]: readonly string[] = [],
): Promise<Target> {
  if (kind === "echo") return connectEcho(endpoints[0] as string);
  const login = user === undefined ? {} : { user, password: readFileSync(passwordFile ?? "") };
  const client = await connect({ endpoints, timeoutMs, ...login });
  return {
    client,
    put: (key, value) => client.put(key, value),
    get: async (key, consistency) => {
      if ((await client.get(key, { consistency })) === null)
        throw new Error("a key that was put is not there");
    },
    close: () => client.close(),
  };
}
