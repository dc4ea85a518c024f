import { readFileSync } from "node:fs";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { connectEcho } from "../echo/client.js";

/** What a closed loop needs of whom it loads. */
export interface Target {
  put(key: string, value: Uint8Array): Promise<unknown>;
  /** @throws {Error} the key is not there: a benchmark of reads reads what was put. */
  get(key: string, consistency: "linearizable" | "serializable"): Promise<unknown>;
  /** The client of raftkv itself, for what only it can do; null for the bare echo. */
  readonly client: Client | null;
  close(): Promise<void>;
}

/** What only raftkv can do. @throws {Error} the target is another. */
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
