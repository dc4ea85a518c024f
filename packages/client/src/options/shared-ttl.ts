import { warnOnce } from "@raftkv/protocol/options";

// In 0.1.0 only leases, locks and elections had `ttlSeconds`. A program of that time may give one object to these and to
// `put`, and its keys then expire.

const ofHolders = new WeakSet<object>();
const MESSAGE =
  "a put has the ttlSeconds of a lease, lock or election, so its key expires: { ...options, ttlSeconds: undefined } keeps the key";

/** Remembers the options of a lease, a lock or an election. */
export function noteHolderOptions(options: unknown): void {
  if (typeof options === "object" && options !== null) ofHolders.add(options);
}

/** Warns once if the options of a put with a time to live are such an object. */
export function warnIfOfHolder(options: object): void {
  if (ofHolders.has(options)) warnOnce([MESSAGE], () => MESSAGE);
}
