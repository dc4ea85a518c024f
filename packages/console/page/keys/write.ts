import { CallError, call } from "../parts/calls.js";
import { change, lookAtDeletion, lookAtPut } from "../parts/change.js";

const EXISTS = "This key exists already. Open it to edit its value.";
const CHANGED = "The key has changed or expired meanwhile, so nothing was done. Look at it again.";

/**
 * Sets a key, or deletes it if `value` is null. Resolves as `change` does.
 * @throws {CallError} CONFLICT unless the key's last change is still `modRevision`, which is 0 for a new key.
 */
export function write(key: string, value: string | null, modRevision: number, ttlMs = 0): Promise<boolean> {
  const over = { key, modRevision };
  const send = async (): Promise<void> => {
    const { isDone } = await (value === null ? call("remove", over) : call("put", { ...over, value, ttlMs }));
    if (!isDone) throw new CallError("CONFLICT", modRevision === 0 ? EXISTS : CHANGED);
  };
  if (value === null) return change(`the deletion of ${key}`, send, () => lookAtDeletion(key, modRevision));
  return change(`the ${modRevision === 0 ? "new key" : "new value of"} ${key}`, send, (since) =>
    // Somebody else's new key may have the same value, but another life.
    lookAtPut(
      key,
      modRevision || since,
      (now) => now?.value === value && (modRevision > 0 || now.expires === ttlMs > 0),
    ),
  );
}
