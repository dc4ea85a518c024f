// Shows how to handle a write whose outcome is unknown. Run it like hello.ts, and kill the leader meanwhile if you
// like:
//
//     node examples/dist/retry.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { RaftKvError, connect } from "raftkv";
import type { Client } from "raftkv";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");
const ATTEMPTS = 5;

/**
 * Retries a put until it is acknowledged. Two kinds of errors are worth retrying:
 *
 * - `error.retryable`: the put had no effect and may succeed later (no leader, no space, no reachable node).
 * - OUTCOME_UNKNOWN: the put was sent, and may have been applied or may still be. Repeating it is harmless if no
 *   other client writes the key. Otherwise, read the key before you decide.
 *
 * Any other error (a value that is too large, a bad argument, a closed client) would only happen again.
 */
async function putUntilDone(client: Client, key: string, value: string): Promise<number> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return (await client.put(key, value)).revision;
    } catch (error) {
      if (!(error instanceof RaftKvError) || attempt === ATTEMPTS) throw error;
      if (!error.retryable && error.code !== "OUTCOME_UNKNOWN") throw error;
      console.log(`attempt ${attempt}: ${error.code}, ${error.message}`);
    }
  }
}

const client = await connect({ endpoints });
try {
  const revision = await putUntilDone(client, "order/17", "paid");
  console.log(`order/17 is paid at revision ${revision}`);
} finally {
  await client.close();
}
