import { CallError, call } from "../parts/calls.js";
import { change } from "../parts/change.js";

const EXISTS = "This key exists already. Open it to edit its value.";
const CHANGED = "The key has changed or expired meanwhile, so nothing was done. Look at it again.";

/**
 * Sets a key, or deletes it if `value` is null.
 * @throws {CallError} CONFLICT unless the key's last change is still `modRevision`, which is 0 for a new key.
 */
export function write(key: string, value: string | null, modRevision: number, ttlMs = 0): Promise<void> {
  const over = { key, modRevision };
  const send = async (): Promise<void> => {
    const { isDone } = await (value === null ? call("remove", over) : call("put", { ...over, value, ttlMs }));
    if (!isDone) throw new CallError("CONFLICT", modRevision === 0 ? EXISTS : CHANGED);
  };
  return change([over], send, async () => {
    const { entry } = await call("get", { key, revision: 0, known: 0 });
    // A key that was there before may have the same value, but another life.
    return entry === null
      ? value === null
      : entry.value === value && (modRevision > 0 || entry.expires === ttlMs > 0);
  });
}
