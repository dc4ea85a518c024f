import { compare } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { isRefusal } from "./naming.js";

/** No node accepts a higher `--max-txn-operations`. */
const HIGHEST_LIMIT = 65_536;

/** Returns how many operations and compares fit in a transaction. The client tells it by a refusal, and sends nothing. */
export async function operationsLimit(client: Client): Promise<number> {
  const any = compare("").version.equals(0);
  const half = Array.from({ length: HIGHEST_LIMIT / 2 + 1 }, () => any);
  try {
    await client
      .txn()
      .if(...half)
      .if(...half)
      .commit();
    return HIGHEST_LIMIT;
  } catch (error) {
    if (isRefusal(error) && error.code === "TOO_LARGE" && error.limit !== null) return error.limit;
    throw error;
  }
}
