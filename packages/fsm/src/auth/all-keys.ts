// The range of all keys has two forms. raftkv starts it at the empty key. etcd has no empty key and starts it at "\0".
import type { KeyRange, Permission } from "@raftkv/protocol/model";
import { ALL_KEYS } from "./rights.js";
import type { UsersChange } from "./users-change.js";

export function isAllKeys({ start, end }: KeyRange): boolean {
  return end === null && (start.length === 0 || (start.length === 1 && start[0] === 0));
}

/** Normalizes a change that grants or revokes access to all keys, so that its range starts at the empty key. */
export function withOneAllKeys(change: UsersChange): UsersChange {
  const { range } = ALL_KEYS;
  if (change.kind === "roleDeny" && isAllKeys(change.range)) return { ...change, range };
  if (change.kind !== "roleAllow" || !isAllKeys(change.permission.range)) return change;
  return { ...change, permission: { access: change.permission.access, range } };
}

/** A role stored by version 0.2.0 may have a permission for each form of the range. Merges the two into one. */
export function joinAllKeys(permissions: readonly Permission[]): readonly Permission[] {
  const [first, second = first] = permissions.filter(({ range }) => isAllKeys(range));
  if (first === undefined) return permissions;
  const access = first.access === second?.access ? first.access : "readwrite";
  return [{ access, range: ALL_KEYS.range }, ...permissions.filter(({ range }) => !isAllKeys(range))];
}
