import type { User, UsersView } from "@raftkv/fsm";
import type { AuthQuery, AuthView, RoleInfo, UserInfo } from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import { authorize } from "./authorize.js";
import type { Login } from "./login.js";
import { quoted, shownName, storedName } from "./names.js";

/** Answers a query about users and roles. It authorizes first, so a denial does not reveal names (A3). */
export function answerQuery(
  query: AuthQuery,
  login: Login | undefined,
  users: UsersView,
): AuthView | RequestRefusal {
  const name = "name" in query ? storedName(query.name) : "";
  // Only root may ask, except that users may view their own account and the roles that they have.
  const self = users.numbered(login?.numberIn(users) ?? 0);
  const isOwn =
    query.kind === "user"
      ? self?.name === name
      : query.kind === "role" && self?.roles.includes(name) === true;
  const refusal = isOwn ? null : authorize("root", login, users);
  if (refusal !== null) return refusal;
  const view: AuthView = { enabled: users.enabled, authRevision: users.revision, users: [], roles: [] };
  const roleInfo = (role: string): RoleInfo => ({
    name: shownName(role),
    permissions: users.permissionsOf(role) ?? [],
  });
  switch (query.kind) {
    case "status":
      return view;
    case "users":
      return { ...view, users: [...users.all()].sort((a, b) => (a.name < b.name ? -1 : 1)).map(userInfo) };
    case "roles":
      return { ...view, roles: [...users.roleNames()].sort().map(roleInfo) };
    case "user": {
      const user = users.named(name);
      if (user === null) return { code: "USER_NOT_FOUND", message: `there is no user ${quoted(query.name)}` };
      return { ...view, users: [userInfo(user)] };
    }
    case "role":
      if (users.permissionsOf(name) === null)
        return { code: "ROLE_NOT_FOUND", message: `there is no role ${quoted(query.name)}` };
      return { ...view, roles: [roleInfo(name)] };
  }
}

function userInfo({ name, roles, secret }: User): UserInfo {
  return { name: shownName(name), roles: roles.map(shownName), hasPassword: secret.hash.length > 0 };
}
