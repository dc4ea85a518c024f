import { StoreClosedError, StoreCorruptError, StoreFailedError } from "@raftkv/store";

/** A snapshot took the store's place during a read, or the store is damaged and has said so itself, or the node ends. */
export function isStoreGone(error: unknown): boolean {
  return (
    error instanceof StoreClosedError ||
    error instanceof StoreCorruptError ||
    error instanceof StoreFailedError
  );
}
