import { readFileSync } from "node:fs";
import type { Client, connect } from "@raftkv/client";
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

/** `kind` is `raftkv`, `echo`, or the URL of another build's client. */
export async function connectTarget(
  kind: string,
  endpoints: readonly string[],
  timeoutMs: number,
  [user, passwordFile]: readonly string[] = [],
): Promise<Target> {
  if (kind === "echo") return connectEcho(endpoints[0] as string);
  const login = user === undefined ? {} : { user, password: readFileSync(passwordFile ?? "") };
  const library = (await import(kind === "raftkv" ? "@raftkv/client" : kind)) as { connect: typeof connect };
  const client = await library.connect({ endpoints, timeoutMs, ...login });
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
