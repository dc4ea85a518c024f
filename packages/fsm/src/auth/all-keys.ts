// etcd has no empty key, so its clients express "all keys" as the range from "\0". Here it starts at the empty key.
import type { KeyRange, Permission } from "@raftkv/protocol/model";
import { ALL_KEYS } from "./rights.js";
import type { UsersChange } from "./users-change.js";

/** Whether a range means all keys, in either form. */
export function isAllKeys({ start, end }: KeyRange): boolean {
  return end === null && (start.length === 0 || (start.length === 1 && start[0] === 0));
}

/** Rewrites a change to the permission on all keys so that it uses the stored form of that range. */
export function withOneAllKeys(change: UsersChange): UsersChange {
  const { range } = ALL_KEYS;
  if (change.kind === "roleDeny" && isAllKeys(change.range)) return { ...change, range };
  if (change.kind !== "roleAllow" || !isAllKeys(change.permission.range)) return change;
  return { ...change, permission: { access: change.permission.access, range } };
}

/** A role stored by 0.2.0 may have both forms. Merges them into one permission with their combined access. */
export function joinAllKeys(permissions: readonly Permission[]): readonly Permission[] {
  const [first, second = first] = permissions.filter(({ range }) => isAllKeys(range));
  if (first === undefined) return permissions;
  const access = first.access === second?.access ? first.access : "readwrite";
  return [{ access, range: ALL_KEYS.range }, ...permissions.filter(({ range }) => !isAllKeys(range))];
}
