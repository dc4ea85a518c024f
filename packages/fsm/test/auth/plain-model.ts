import type { Command, KeyRange, Op, Permission } from "@raftkv/fsm";

export const KEYS = ["a", "b", "c", "d"];
/** All ranges in the test start and end at these keys, so checking the bounds inside a range checks the range. */
export const BOUNDS = ["", ...KEYS.flatMap((key) => [key, `${key}\0`, `${key}\x01`]), "e"];

const text = (key: Uint8Array): string => Buffer.from(key).toString("latin1");

function holds({ start, end }: KeyRange, key: string): boolean {
  return text(start) <= key && (end === null || key < text(end));
}

/** A naive model of a user's rights, which checks each key against each permission. */
export class PlainUser {
  readonly #permissions: readonly Permission[];

  constructor(permissions: readonly Permission[]) {
    this.#permissions = permissions;
  }

  mayKey(what: "read" | "write", key: string): boolean {
    return this.#permissions.some(({ access, range }) => access.includes(what) && holds(range, key));
  }

  mayRange(what: "read" | "write", range: KeyRange): boolean {
    return BOUNDS.every((key) => !holds(range, key) || this.mayKey(what, key));
  }

  /** `keysOf` gives the keys of a lease. */
  may(op: Command | Op, keysOf: (lease: number) => readonly string[]): boolean {
    const ownsLease = (lease: number): boolean => keysOf(lease).every((key) => this.mayKey("write", key));
    switch (op.kind) {
      case "put": {
        const key = text(op.key);
        return (
          this.mayKey("write", key) && (!op.wantPrevious || this.mayKey("read", key)) && ownsLease(op.lease)
        );
      }
      case "increment":
        return this.mayKey("write", text(op.key)) && this.mayKey("read", text(op.key));
      case "delete":
        return this.mayRange("write", op.range) && (!op.wantPrevious || this.mayRange("read", op.range));
      case "get":
        return this.mayRange("read", op.range);
      case "append":
      case "streamChange":
        return this.mayKey("write", `${text(op.name)}\0`);
      case "txn":
        return (
          op.compares.every(({ range }) => this.mayRange("read", range)) &&
          [...op.then, ...op.else].every((inner) => this.may(inner, keysOf))
        );
      case "leaseRevoke":
        return ownsLease(op.lease);
      case "leaseKeepAlive":
        return op.leases.some(ownsLease);
      default:
        return false;
    }
  }
}
