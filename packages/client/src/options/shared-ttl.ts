import { warnOnce } from "@raftkv/protocol/options";

// In 0.1.0 only leases, locks and elections took `ttlSeconds`. If a program written for that version passes the same
// options object to `put`, its keys now expire, so the client warns about it.

const leaseOptions = new WeakSet<object>();
const MESSAGE =
  "a put was given the options of a lease, lock or election, so its key expires: pass { ...options, ttlSeconds: undefined } to keep the key";

/** Remembers an options object that was passed to a lease, lock or election. */
export function noteLeaseOptions(options: unknown): void {
  if (typeof options === "object" && options !== null) leaseOptions.add(options);
}

/** Warns once if a put with a TTL was given one of the remembered objects. */
export function warnIfLeaseOptions(options: object): void {
  if (leaseOptions.has(options)) warnOnce([MESSAGE], () => MESSAGE);
}
