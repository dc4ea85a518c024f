import { Auth } from "@raftkv/etcd";
import type { Permission } from "@raftkv/etcd";
import { usageError } from "@raftkv/base/command";
import { isEtcdError } from "./link.js";
import type { Link } from "./link.js";
import type { ImportState } from "./state.js";

/** @throws {CliError} NOT_CONFIRMED if the target lets in clients that the source keeps out. */
export async function requireProtection(source: Link, target: Link): Promise<void> {
  if (await hasUsers(target)) return;
  const hasLogin = await hasUsers(source);
  if (!hasLogin && (!source.hasCertificate || target.hasCertificate)) return;
  const finding = `${source.name} ${hasLogin ? "has authentication" : "is used with a client certificate"}, but any client that can connect to ${target.name} may read and write every key`;
  const advice = "enable authentication there first, or add --yes to copy the keys anyway";
  throw usageError(`nothing was copied: ${finding}; ${advice}`, "NOT_CONFIRMED");
}

/**
 * Returns whether authentication is on. A token shows that it is, and a link that works without any credentials shows
 * that it is not. Only a link with just a certificate, which may serve as a login, has to ask.
 */
async function hasUsers(link: Link): Promise<boolean> {
  if (link.hasToken || !link.hasCertificate) return link.hasToken;
  // etcd 3.4 has no AuthStatus, but in every version a login attempt reveals whether authentication is on.
  return link.call(Auth.Authenticate, { name: "raftkv-probe", password: "none" }).then(
    () => true,
    (error: unknown) => !isEtcdError(error, "authentication is not enabled"),
  );
}

/**
 * Copies roles, grants and users, and returns what the operator must know. A role or user that the target has is
 * left as it is, because it may be another of the same name.
 */
export async function copyUsers(source: Link, target: Link, state: ImportState): Promise<string[]> {
  const unfinished = state.creating;
  /** Returns whether to create a role or user, and first saves its name so that an interrupted run can finish it. */
  const beginCreating = (what: string, isInTarget: boolean): boolean => {
    if (isInTarget && what !== unfinished) return false;
    state.creating = what;
    state.save();
    return true;
  };
  const notes: string[] = [];
  const { roles: targetRoles } = await target.call(Auth.RoleList, {});
  const { users: targetUsers } = await target.call(Auth.UserList, {});

  const differingRoles: string[] = [];
  const { roles: sourceRoles } = await source.call(Auth.RoleList, {});
  for (const name of sourceRoles.filter((role) => role !== "root")) {
    const { perm: permissions } = await source.call(Auth.RoleGet, { role: name });
    if (beginCreating(`role ${name}`, targetRoles.includes(name))) {
      await createRole(target, name, permissions);
    } else if (!(await hasPermissions(target, name, permissions))) {
      differingRoles.push(name);
      notes.push(
        `the cluster's role ${JSON.stringify(name)} differs from etcd's, so it stays as it is, and is granted to nobody`,
      );
    }
  }

  const addedUsers: string[] = [];
  const { users: sourceUsers } = await source.call(Auth.UserList, {});
  for (const name of sourceUsers) {
    const { roles } = await source.call(Auth.UserGet, { name });
    if (beginCreating(`user ${name}`, targetUsers.includes(name))) {
      const grantedRoles = roles.filter((role) => !differingRoles.includes(role));
      await createUser(target, name, grantedRoles);
      addedUsers.push(JSON.stringify(name));
    } else if (!(await hasRoles(target, name, roles))) {
      notes.push(
        `the cluster's user ${JSON.stringify(name)} has other roles than etcd's, and stays as it is`,
      );
    }
  }

  if (addedUsers.length > 0)
    notes.push(
      `etcd gives out no passwords, so these users need \`raftkv user passwd NAME\` (etcdctl cannot give a first one) or a certificate: ${addedUsers.join(", ")}`,
    );
  if (unfinished !== "")
    notes.push("`raftkv user list` shows which users of the interrupted run need a password");
  return notes;
}

async function createRole(target: Link, name: string, permissions: readonly Permission[]): Promise<void> {
  await target.call(Auth.RoleAdd, { name }).catch(ignoreIfExists);
  for (const perm of permissions) await target.call(Auth.RoleGrantPermission, { name, perm });
}

async function createUser(target: Link, name: string, roles: readonly string[]): Promise<void> {
  await target.call(Auth.UserAdd, { name, options: { no_password: true } }).catch(ignoreIfExists);
  for (const role of roles) await target.call(Auth.UserGrantRole, { user: name, role });
}

function ignoreIfExists(error: unknown): void {
  if (!isEtcdError(error, "already exists")) throw error;
}

async function hasPermissions(target: Link, role: string, expected: readonly Permission[]): Promise<boolean> {
  const { perm: actual } = await target.call(Auth.RoleGet, { role });
  const toText = (permission: Permission): string => JSON.stringify(permission);
  return isSameInAnyOrder(actual.map(toText), expected.map(toText));
}

async function hasRoles(target: Link, name: string, expected: readonly string[]): Promise<boolean> {
  const { roles } = await target.call(Auth.UserGet, { name });
  return isSameInAnyOrder(roles, expected);
}

function isSameInAnyOrder(one: readonly string[], other: readonly string[]): boolean {
  return one.toSorted().join() === other.toSorted().join();
}
