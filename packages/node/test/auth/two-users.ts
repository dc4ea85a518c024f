import type { UsersView } from "@raftkv/fsm";
import { Login } from "../../dist/auth/login.js";
import { standIn } from "../support/stand-in.js";

export const [NOBODY, ROOT, ANN] = [new Login("", 0), new Login("", 2), new Login("", 3)];

const USERS = [
  { number: 2, name: "root", roles: ["root"], secret: { key: "key", hash: "x" } },
  { number: 3, name: "ann", roles: ["app"], secret: { key: "key", hash: "" } },
];

/**
 * Returns a table with root (user 2) and ann (3). User 4 was deleted. `rights` has the key checks that a test needs.
 */
export function twoUsers({ enabled = true, rights = {} } = {}): UsersView {
  const numbered = (number: number) => USERS.find((user) => user.number === number) ?? null;
  const roles = ["root", "app"];
  return standIn({
    enabled,
    lastNumber: 4,
    items: 4,
    numbered,
    all: () => USERS,
    named: (name: string) => USERS.find((user) => user.name === name) ?? null,
    roleNames: () => roles,
    permissionsOf: (role: string) => (roles.includes(role) ? [] : null),
    rightsOf: (number: number) =>
      numbered(number) === null ? null : { isRoot: number === ROOT.proven, ...rights },
  });
}
