import { CallError, call } from "../parts/calls.js";
import { useChange } from "../parts/change.js";

const EXISTS = "This key exists already. Open it to edit its value.";
const CHANGED = "The key has changed or expired meanwhile, so nothing was done. Look at it again.";

/**
 * Returns a function that sets a key, or deletes it if `value` is null. It fails with CONFLICT unless the key's last
 * change is still `modRevision`, which is 0 for a new key.
 */
export function useWrite() {
  const change = useChange();
  return (key: string, value: string | null, modRevision: number, ttlMs = 0): Promise<void> => {
    const send = async (): Promise<void> => {
      const over = { key, modRevision };
      const { isDone } = await (value === null
        ? call("remove", over)
        : call("put", { ...over, value, ttlMs }));
      if (!isDone) throw new CallError("CONFLICT", modRevision === 0 ? EXISTS : CHANGED);
    };
    return change(key, send, async () => {
      const { entry } = await call("get", { key, revision: 0, known: 0 });
      return (entry?.value ?? null) === value;
    });
  };
}
