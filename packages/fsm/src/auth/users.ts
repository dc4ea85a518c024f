import type { KeyRange, Permission } from "@raftkv/protocol/model";
import { compareBytes } from "@raftkv/base";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";
import { encodePiece } from "../state/metadata.js";
import { joinAllKeys } from "./all-keys.js";
import { ALL_KEYS, ROOT_RIGHTS, Rights } from "./rights.js";
import {
  readName,
  readPermission,
  readSecret,
  writeName,
  writePermission,
  writeSecret,
} from "./users-change.js";
import type { Secret, UsersChange } from "./users-change.js";

export const ROOT = "root";
/** The user number for a cluster member's own requests. This user has all permissions. No client can log in as it. */
export const MEMBER_USER = 1;

export interface User {
  readonly name: string;
  /** A permanent id, equal to the user's first `number`. Sessions identify their owner by this id. */
  readonly id: number;
  /**
   * Identifies the user in entries and login tokens. A password change assigns a new number, which invalidates the
   * user's logins (A5).
   */
  readonly number: number;
  readonly secret: Secret;
  /** Sorted by name. */
  readonly roles: readonly string[];
}

/** The read-only view for code outside the state machine. */
export type UsersView = Omit<Users, "change" | "joinAllKeys" | "read" | "piece">;

type Outcome = "changed" | "unchanged" | Refused;

/** The users and roles, with etcd's rules for changing them. Names are encoded as in `UsersChange`. */
export class Users {
  enabled = false;
  /** As in etcd, the revision starts at 1 and every change except `enable` increments it. */
  revision = 1;
  lastNumber = MEMBER_USER;
  /** A local change counter that lets callers invalidate their caches. */
  changes = 0;
  readonly #byName = new Map<string, User>();
  readonly #byNumber = new Map<number, User>();
  /** Each role's permissions are sorted by range start. */
  readonly #roles = new Map<string, readonly Permission[]>();
  readonly #rightsCache = new Map<number, Rights>();
  #cachedPiece: Uint8Array | null = null;

  /** The total number of users, roles, role grants and permissions. */
  get items(): number {
    let items = 0;
    for (const { roles } of this.#byName.values()) items += 1 + roles.length;
    for (const permissions of this.#roles.values()) items += 1 + permissions.length;
    return items;
  }

  named(name: string): User | null {
    return this.#byName.get(name) ?? null;
  }

  numbered(number: number): User | null {
    return this.#byNumber.get(number) ?? null;
  }

  withId(id: number): User | null {
    return this.numbered(id) ?? [...this.all()].find((user) => user.id === id) ?? null;
  }

  /** Returns the users in the order in which they were added. */
  all(): Iterable<User> {
    return this.#byName.values();
  }

  roleNames(): Iterable<string> {
    return this.#roles.keys();
  }

  permissionsOf(role: string): readonly Permission[] | null {
    const permissions = this.#roles.get(role) ?? null;
    return role === ROOT && permissions !== null ? [ALL_KEYS] : permissions;
  }

  /** Returns null for an unknown user number. While authentication is off, everyone has root's rights. */
  rightsOf(number: number): Rights | null {
    if (!this.enabled || number === MEMBER_USER) return ROOT_RIGHTS;
    const cachedRights = this.#rightsCache.get(number);
    if (cachedRights !== undefined) return cachedRights;
    const roles = this.#byNumber.get(number)?.roles;
    if (roles === undefined) return null;
    const permissions = roles.flatMap((role) => this.#roles.get(role) ?? []);
    const rights = roles.includes(ROOT) ? ROOT_RIGHTS : new Rights(permissions, false);
    this.#rightsCache.set(number, rights);
    return rights;
  }

  /** Applies a change. Returns null if it succeeded, even as a no-op. */
  change(change: UsersChange): Refused | null {
    const outcome = this.#execute(change);
    if (outcome === "unchanged") return null;
    if (outcome !== "changed") return outcome;
    if (change.kind !== "enable") this.revision += 1;
    this.#changed();
    return null;
  }

  /** Merges each role's permissions for the two forms of "all keys", which start at "" and, as in etcd, at "\0". */
  joinAllKeys(): void {
    for (const [role, permissions] of this.#roles) this.#roles.set(role, joinAllKeys(permissions));
    this.#changed();
  }

  /** Encodes the users for a checkpoint. Returns null if they have never been changed. */
  piece(): Uint8Array | null {
    if (this.revision === 1) return null;
    return (this.#cachedPiece ??= encodePiece((writer) => this.#write(writer)));
  }

  read(reader: ByteReader): void {
    this.enabled = reader.byte() !== 0;
    this.revision = reader.varint();
    this.lastNumber = reader.varint();
    reader.list(() =>
      this.#set({
        name: readName(reader),
        id: reader.varint(),
        number: reader.varint(),
        secret: readSecret(reader),
        roles: reader.list(readName),
      }),
    );
    reader.list(() => this.#roles.set(readName(reader), reader.list(readPermission)));
  }

  #changed(): void {
    this.changes += 1;
    this.#rightsCache.clear();
    this.#cachedPiece = null;
  }

  #write(writer: ByteWriter): void {
    writer.byte(this.enabled ? 1 : 0);
    for (const number of [this.revision, this.lastNumber, this.#byName.size]) writer.varint(number);
    for (const { name, id, number, secret, roles } of this.#byName.values()) {
      writeName(writer, name);
      writer.varint(id);
      writer.varint(number);
      writeSecret(writer, secret);
      writer.varint(roles.length);
      for (const role of roles) writeName(writer, role);
    }
    writer.varint(this.#roles.size);
    for (const [name, permissions] of this.#roles) {
      writeName(writer, name);
      writer.varint(permissions.length);
      for (const permission of permissions) writePermission(writer, permission);
    }
  }

  #execute(change: UsersChange): Outcome {
    if (this.enabled && takesRootAway(change)) return refused("ROOT_NEEDED");
    switch (change.kind) {
      case "enable":
      case "disable":
        return this.#setEnabled(change.kind === "enable");
      case "userAdd": {
        if (this.#byName.has(change.name)) return refused("USER_EXISTS");
        const id = ++this.lastNumber;
        return this.#set({ name: change.name, id, number: id, secret: change.secret, roles: [] });
      }
      case "userPassword":
        return this.#withUser(change.name, (user) =>
          this.#set({ ...user, number: ++this.lastNumber, secret: change.secret }),
        );
      case "userDelete":
        return this.#withUser(change.name, ({ name, number }) => {
          this.#byNumber.delete(number);
          this.#byName.delete(name);
          return "changed";
        });
      case "userGrant":
        return this.#withUser(change.name, (user) => this.#grant(user, change.role));
      case "userRevoke":
        return this.#withUser(change.name, (user) => this.#revoke(user, change.role));
      case "roleAdd":
        if (this.#roles.has(change.name)) return refused("ROLE_EXISTS");
        this.#roles.set(change.name, []);
        return "changed";
      case "roleDelete":
        if (!this.#roles.delete(change.name)) return refused("ROLE_NOT_FOUND");
        for (const user of this.#byName.values())
          if (user.roles.includes(change.name)) this.#revoke(user, change.name);
        return "changed";
      case "roleAllow":
        return this.#allow(change.name, change.permission);
      case "roleDeny":
        return this.#deny(change.name, change.range);
    }
  }

  #setEnabled(isOn: boolean): Outcome {
    if (this.enabled === isOn) return "unchanged";
    const root = this.named(ROOT);
    if (root === null) return refused("USER_NOT_FOUND", { root: 1 });
    if (!root.roles.includes(ROOT)) return refused("NOT_GRANTED", { root: 1 });
    this.enabled = isOn;
    return "changed";
  }

  #withUser(name: string, change: (user: User) => Outcome): Outcome {
    const user = this.named(name);
    return user === null ? refused("USER_NOT_FOUND") : change(user);
  }

  /** The root role can be granted without having been added. */
  #grant(user: User, role: string): Outcome {
    if (role !== ROOT && !this.#roles.has(role)) return refused("ROLE_NOT_FOUND");
    if (user.roles.includes(role)) return "unchanged";
    return this.#set({ ...user, roles: [...user.roles, role].sort() });
  }

  #revoke(user: User, role: string): Outcome {
    if (!user.roles.includes(role)) return refused("NOT_GRANTED");
    return this.#set({ ...user, roles: user.roles.filter((one) => one !== role) });
  }

  /** Adds a permission to a role, or replaces the one for the same range. */
  #allow(role: string, permission: Permission): Outcome {
    const oldPermissions = this.#roles.get(role);
    if (oldPermissions === undefined) return refused("ROLE_NOT_FOUND");
    const at = oldPermissions.findIndex((one) => isSameRange(one.range, permission.range));
    const newPermissions = at === -1 ? [...oldPermissions, permission] : oldPermissions.with(at, permission);
    newPermissions.sort((a, b) => compareBytes(a.range.start, b.range.start));
    this.#roles.set(role, newPermissions);
    return "changed";
  }

  #deny(role: string, range: KeyRange): Outcome {
    const permissions = this.#roles.get(role);
    if (permissions === undefined) return refused("ROLE_NOT_FOUND");
    const at = permissions.findIndex((one) => isSameRange(one.range, range));
    if (at === -1) return refused("NOT_GRANTED", { permission: 1 });
    this.#roles.set(role, permissions.toSpliced(at, 1));
    return "changed";
  }

  #set(user: User): "changed" {
    this.#byNumber.delete(this.#byName.get(user.name)?.number ?? 0);
    this.#byName.set(user.name, user);
    this.#byNumber.set(user.number, user);
    return "changed";
  }
}

function takesRootAway(change: UsersChange): boolean {
  if (change.kind === "userRevoke") return change.name === ROOT && change.role === ROOT;
  return (change.kind === "userDelete" || change.kind === "roleDelete") && change.name === ROOT;
}

function isSameRange(a: KeyRange, b: KeyRange): boolean {
  if (compareBytes(a.start, b.start) !== 0) return false;
  return a.end === null || b.end === null ? a.end === b.end : compareBytes(a.end, b.end) === 0;
}
