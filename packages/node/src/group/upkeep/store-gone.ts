import { StoreClosedError, StoreCorruptError, StoreFailedError } from "@raftkv/store";

/** Whether a read failed because the store was replaced, closed or damaged. Other code handles those cases. */
export function isStoreGone(error: unknown): boolean {
  return (
    error instanceof StoreClosedError ||
    error instanceof StoreCorruptError ||
    error instanceof StoreFailedError
  );
}
