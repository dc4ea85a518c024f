// Each program in this folder has a careless form, which `raftkv chaos` exposes, and a mended one:
//
//     raftkv chaos --repeat -- node examples/dist/chaos/retry.js careless
//     raftkv chaos --repeat -- node examples/dist/chaos/retry.js
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { RaftKvError, connect } from "raftkv";
import type { Client } from "raftkv";

export const endpoints = (process.env["RAFTKV_ENDPOINTS"] ?? "127.0.0.1:7401").split(",");
export const isCareless = process.argv[2] === "careless";
/** The cluster keeps its data between repeated runs, so each run has a key of its own. */
export const key = `example-${randomUUID()}`;

export const open = (): Promise<Client> => retried(() => connect({ endpoints }));

/** Repeats `act` until it succeeds, even if a write of it may have been applied. */
export async function retried<T>(act: () => Promise<T>): Promise<T> {
  for (; ; await sleep(100)) {
    try {
      return await act();
    } catch (error) {
      if (!(error instanceof RaftKvError && (error.retryable || error.code === "OUTCOME_UNKNOWN")))
        throw error;
    }
  }
}

export function check(isRight: boolean, otherwise: string): void {
  if (isRight) return;
  console.error(otherwise);
  process.exit(1);
}

/** Allows for ten seconds in which the cluster answers. A deadline would also pass during an outage. */
export async function checkSoon(isRight: () => Promise<boolean>, otherwise: string): Promise<void> {
  for (let tries = 0; !(await retried(isRight)); tries += 1) {
    check(tries < 100, otherwise);
    await sleep(100);
  }
}
