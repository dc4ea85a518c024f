import { Users } from "@raftkv/fsm";
import type { Secret, User, UsersChange, Rights, UsersView } from "@raftkv/fsm";
import type { Permission } from "@raftkv/protocol";
import { expect } from "chai";
import { Login } from "../../dist/auth/login.js";

export const [NOBODY, ROOT, ANN] = [new Login("", 0), new Login("", 2), new Login("", 3)];

const NO_OVERRIDES: Partial<Rights> = {};

const secretOf = (hash: string): Secret => ({ key: Buffer.from("key"), hash: Buffer.from(hash) });

/** Returns a table after these changes. Authentication is on, even without a root. */
export function usersAfter(...changes: UsersChange[]): Users {
  const users = new Users();
  for (const change of changes) expect(users.change(change)).to.equal(null);
  users.enabled = true;
  return users;
}

export function userNumbered(number: number): User {
  return { name: "user", id: number, number, roles: [], secret: secretOf("") };
}

/** Returns a table with root (user 2) and ann (3), whose role "app" has `permissions`. User 4 was deleted. */
export function twoUsers({
  enabled = true,
  permissions = new Array<Permission>(),
  rights = NO_OVERRIDES,
} = {}): UsersView {
  const users = usersAfter(
    { kind: "userAdd", name: "root", secret: secretOf("x") },
    { kind: "userAdd", name: "ann", secret: secretOf("") },
    { kind: "userAdd", name: "deleted", secret: secretOf("") },
    { kind: "userDelete", name: "deleted" },
    { kind: "roleAdd", name: "root" },
    { kind: "roleAdd", name: "app" },
    { kind: "userGrant", name: "root", role: "root" },
    { kind: "userGrant", name: "ann", role: "app" },
    ...permissions.map((permission) => ({ kind: "roleAllow" as const, name: "app", permission })),
  );
  Object.assign(users.rightsOf(ANN.proven)!, rights);
  // A plain view lets a test copy the table with other fields.
  const { changes, items, lastNumber, revision } = users;
  return {
    enabled,
    changes,
    items,
    lastNumber,
    revision,
    all: () => users.all(),
    named: (name) => users.named(name),
    numbered: (number) => users.numbered(number),
    withId: (id) => users.withId(id),
    roleNames: () => users.roleNames(),
    permissionsOf: (role) => users.permissionsOf(role),
    rightsOf: (number) => users.rightsOf(number),
  };
}
