import type { ServerResponse } from "node:http";
import type { Store } from "@raftkv/store";
import { estimatedBytesOf } from "../group/snapshot/size.js";

/** Sets a header with the estimated size of the snapshot that is about to be sent, if an estimate is available. */
export async function announceSize(response: ServerResponse, store: Store | null): Promise<void> {
  const bytes = await estimatedBytesOf(store);
  if (bytes !== null) response.setHeader("raftkv-estimated-bytes", bytes);
}
