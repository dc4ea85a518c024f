// The program of the team that has the accidents. It has its own process, so that it does not delay the other team's
// client. It takes an `Order` as a message, and answers once the accident has happened. It goes on until "stop".
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client, ConnectOptions } from "@raftkv/client";
import { codeOf } from "../users/accounts.js";

export interface Order {
  readonly accident: keyof typeof ACCIDENTS;
  readonly login: Pick<ConnectOptions, "endpoints" | "user" | "password">;
  /** The accident has happened after this many steps, or at the first refusal. */
  readonly steps: number;
}

export interface Damage {
  readonly steps: number;
  readonly refusal: string | null;
}

const WORKERS = 32;
const LARGE_VALUE = Buffer.alloc(512 * 1024, "v");
/** A handler that fails is called again this much later. */
const RETRY_MS = 100;
const LEAK = { timeoutMs: 2_000 };

type Step = (client: Client, at: number, open: () => Promise<Client>) => Promise<unknown>;

const ACCIDENTS = {
  leases: async (client) => (await client.lease({ ttlSeconds: 86_400, ...LEAK })).stop(),
  connections: async (_client, _at, open) => (await open()).get("reports/a"),
  // The keys are long, so that the watches also use up --max-kept-bytes.
  watches: (client, at) => client.watch(`reports/${at}/`.padEnd(2_000, "w")).started,
  streams: (client, at) => client.stream(`reports/stream/${at}`).create(),
  keys: (client, at) => client.put(`reports/new/${at}`, "value"),
  values: (client, at) => client.put(`reports/large/${at % WORKERS}`, LARGE_VALUE),
  polls: (client) => client.getRange({ prefix: "reports/table/" }),
} satisfies Record<string, Step>;

async function commit({ accident, login, steps }: Order, stop: AbortSignal): Promise<void> {
  const clients = [await connect(login), await connect(login), await connect(login)];
  const open = async (): Promise<Client> => {
    const client = await connect({ ...login, ...LEAK });
    clients.push(client);
    return client;
  };
  let [begun, done, isReported] = [0, 0, false];
  const report = (refusal: string | null): void => {
    if (!isReported) process.send?.({ steps: done, refusal } satisfies Damage);
    isReported = true;
  };
  const work = async (client: Client): Promise<void> => {
    while (!stop.aborted) {
      try {
        await ACCIDENTS[accident](client, begun++, open);
        if ((done += 1) >= steps) report(null);
      } catch (error) {
        report(codeOf(error));
        await sleep(RETRY_MS);
      }
    }
  };
  const workers = Array.from({ length: WORKERS }, (_, at) => work(clients[at % 3] as Client));
  await new Promise((resolve) => stop.addEventListener("abort", resolve));
  const closeAll = () => Promise.all(clients.splice(0).map((client) => client.close()));
  await Promise.all([closeAll(), ...workers]);
  await closeAll();
  process.send?.("stopped");
}

let stopping = new AbortController();
process.on("message", (message: Order | "stop") => {
  if (message === "stop") stopping.abort();
  else void commit(message, (stopping = new AbortController()).signal);
});
process.on("disconnect", () => process.exit());
