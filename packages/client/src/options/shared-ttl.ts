import { warnOnce } from "@raftkv/protocol/options";

// In 0.1.0 only leases, locks and elections took `ttlSeconds`. If a program written for that version passes the same
// options object to `put`, its keys now expire, so the client warns about it.

const leaseOptions = new WeakSet<object>();
const MESSAGE =
  "a put was given the options of a lease, lock or election, so its key expires: pass { ...options, ttlSeconds: undefined } to keep the key";

export function noteLeaseOptions(options: unknown): void {
  if (typeof options === "object" && options !== null) leaseOptions.add(options);
}

export function warnIfLeaseOptions(options: object): void {
  if (leaseOptions.has(options)) warnOnce([MESSAGE], () => MESSAGE);
}
