import type { ServerResponse } from "node:http";
import type { Store } from "@raftkv/store";
import { estimatedBytesOf } from "../group/snapshot/size.js";

export async function announceSize(response: ServerResponse, store: Store | null): Promise<void> {
  const bytes = await estimatedBytesOf(store);
  if (bytes !== null) response.setHeader("raftkv-estimated-bytes", bytes);
}
