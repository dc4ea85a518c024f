// A model of users, roles and permissions that shares no code with the state machine.
import type { Access, Auth, ErrorCode, Range } from "@raftkv/client";
import type { Random } from "@raftkv/kit";

export const PREFIX = "users/";
export const SLOTS = 4;
export const USERS = ["ann", "bob", "cy"];
const ROLES = ["r0", "r1", "r2"];
const ACCESSES: readonly Access[] = ["read", "write", "append", "readwrite", "readwrite"];

/**
 * A key or a range, and the cells that it covers. Cell 2n is the key `users/n`, and cell 2n + 1 holds all keys between
 * that key and `users/n+1`. Permissions cover whole cells, so a set of cells describes them exactly.
 */
export interface Span {
  readonly name: string;
  readonly keys: string | Range<string>;
  readonly cells: readonly number[];
}

export const keyAt = (slot: number): string => `${PREFIX}${slot}`;

export function keySpan(slot: number): Span & { readonly keys: string } {
  return { name: keyAt(slot), keys: keyAt(slot), cells: [2 * slot] };
}

export function drawRange(random: Random, slots = SLOTS): Span & { readonly keys: Range<string> } {
  const from = random.below(slots);
  const to = random.between(from + 1, slots);
  const cells = Array.from({ length: 2 * (to - from) }, (_, at) => 2 * from + at);
  return { name: `${keyAt(from)}..${to}`, keys: { start: keyAt(from), end: keyAt(to) }, cells };
}

interface Grant {
  readonly span: Span;
  readonly access: Access;
}

export interface State {
  enabled: boolean;
  authRevision: number;
  /** No password is used twice. */
  readonly users: Map<string, { password: string; readonly roles: Set<string> }>;
  /** A role's grants are keyed by the name of their span. */
  readonly roles: Map<string, Map<string, Grant>>;
}

export interface Need {
  readonly read?: readonly number[];
  readonly write?: readonly number[];
  readonly append?: readonly number[];
  readonly root?: boolean;
}

export interface Account {
  /** Null for a client that does not log in. */
  readonly user: string | null;
  /** Null for a client that asks for the newest password at each login. */
  readonly password: string | null;
}

export function canLogIn({ users }: State, { password, user }: Account): boolean {
  const known = users.get(user ?? "");
  return known !== undefined && (password === null || password === known.password);
}

export function allows(
  state: State,
  account: Account,
  { append = [], read = [], root, write = [] }: Need,
): boolean {
  if (!state.enabled) return true;
  if (!canLogIn(state, account)) return false;
  const roles = [...(state.users.get(account.user ?? "")?.roles ?? [])];
  if (roles.includes("root")) return true;
  const grants = roles.flatMap((role) => [...(state.roles.get(role)?.values() ?? [])]);
  const has = (wanted: Access) => (cell: number) =>
    grants.some(({ access, span }) => access.includes(wanted) && span.cells.includes(cell));
  const mayAppend = (cell: number): boolean => has("append")(cell) || has("write")(cell);
  return root !== true && read.every(has("read")) && write.every(has("write")) && append.every(mayAppend);
}

export interface Change {
  readonly what: string;
  send(auth: Auth): Promise<void>;
  /** Changes the model, or returns the error with which the cluster must refuse the change. */
  apply(state: State): ErrorCode | null;
}

/** Makes a change that counts in `authRevision` unless it is refused. */
function change(what: string, send: Change["send"], edit: (state: State) => ErrorCode | void): Change {
  const apply = (state: State): ErrorCode | null => {
    const refusal = edit(state) ?? null;
    if (refusal === null) state.authRevision += 1;
    return refusal;
  };
  return { what, send, apply };
}

export function turn(isOn: boolean): Change {
  return {
    what: `authentication is turned ${isOn ? "on" : "off"}`,
    // The simulated members have no TLS.
    send: (auth) => (isOn ? auth.enable({ force: true }) : auth.disable()),
    apply(state) {
      if (state.enabled && !isOn) state.authRevision += 1;
      state.enabled = isOn;
      return null;
    },
  };
}

export function addUser(name: string, password: string): Change {
  return change(
    `${name} is added with password ${password}`,
    (auth) => auth.addUser(name, password),
    ({ users }) => (users.has(name) ? "USER_EXISTS" : void users.set(name, { password, roles: new Set() })),
  );
}

function setPassword(name: string, password: string): Change {
  return change(
    `${name} gets password ${password}`,
    (auth) => auth.setPassword(name, password),
    ({ users }) => {
      const user = users.get(name);
      return user === undefined ? "USER_NOT_FOUND" : void (user.password = password);
    },
  );
}

function deleteUser(name: string): Change {
  return change(
    `${name} is deleted`,
    (auth) => auth.deleteUser(name),
    ({ users }) => (users.delete(name) ? undefined : "USER_NOT_FOUND"),
  );
}

export function grant(name: string, role: string): Change {
  return {
    what: `${name} gets role ${role}`,
    send: (auth) => auth.grant(name, role),
    apply(state) {
      const user = state.users.get(name);
      if (user === undefined) return "USER_NOT_FOUND";
      if (role !== "root" && !state.roles.has(role)) return "ROLE_NOT_FOUND";
      if (!user.roles.has(role)) state.authRevision += 1;
      user.roles.add(role);
      return null;
    },
  };
}

function revoke(name: string, role: string): Change {
  return change(
    `${name} loses role ${role}`,
    (auth) => auth.revoke(name, role),
    ({ users }) => {
      if (!users.has(name)) return "USER_NOT_FOUND";
      return users.get(name)?.roles.delete(role) === true ? undefined : "NOT_GRANTED";
    },
  );
}

function addRole(role: string): Change {
  return change(
    `role ${role} is added`,
    (auth) => auth.addRole(role),
    ({ roles }) => (roles.has(role) ? "ROLE_EXISTS" : void roles.set(role, new Map())),
  );
}

function deleteRole(role: string): Change {
  return change(
    `role ${role} is deleted`,
    (auth) => auth.deleteRole(role),
    ({ roles, users }) => {
      for (const user of users.values()) user.roles.delete(role);
      return roles.delete(role) ? undefined : "ROLE_NOT_FOUND";
    },
  );
}

function allow(role: string, random: Random, span = drawSpan(random)): Change {
  const access = random.pick(ACCESSES);
  return change(
    `role ${role} may ${access} ${span.name}`,
    (auth) => auth.allow(role, access, span.keys),
    ({ roles }) => (roles.get(role)?.set(span.name, { span, access }) ? undefined : "ROLE_NOT_FOUND"),
  );
}

function deny(role: string, span: Span): Change {
  return change(
    `role ${role} loses ${span.name}`,
    (auth) => auth.deny(role, span.keys),
    ({ roles }) => {
      if (!roles.has(role)) return "ROLE_NOT_FOUND";
      return roles.get(role)?.delete(span.name) === true ? undefined : "NOT_GRANTED";
    },
  );
}

export function drawSpan(random: Random): Span {
  return random.chance(0.2) ? keySpan(random.below(SLOTS)) : drawRange(random);
}

/** Draws the changes that give every user a role with some permissions. */
export function drawFirstChanges(random: Random): Change[] {
  return [
    ...ROLES.flatMap((role) => [addRole(role), allow(role, random), allow(role, random)]),
    ...USERS.flatMap((name) => [addUser(name, `first-${name}`), grant(name, random.pick(ROLES))]),
  ];
}

/** Mostly replaces what is missing, so that the users keep enough permissions to lose. */
export function drawChange(state: State, random: Random, password: string): Change {
  const [name, role] = [random.pick(USERS), random.pick(ROLES)];
  const held = [...(state.users.get(name)?.roles ?? [])];
  const spans = [...(state.roles.get(role)?.values() ?? [])].map(({ span }) => span);
  if (random.chance(0.8)) {
    if (!state.enabled) return turn(true);
    if (!state.users.has(name)) return addUser(name, password);
    if (!state.roles.has(role)) return addRole(role);
    if (spans.length === 0) return allow(role, random);
    if (held.length === 0) return grant(name, role);
  }
  const span = spans.length > 0 && random.chance(0.9) ? random.pick(spans) : drawSpan(random);
  if (random.chance(0.25))
    return random.pick([
      setPassword(name, password),
      setPassword(name, password),
      deleteUser(name),
      deleteRole(role),
      random.pick([grant(name, "root"), turn(false), addUser(name, password), addRole(role)]),
    ]);
  return random.pick([
    allow(role, random),
    allow(role, random, span),
    deny(role, span),
    grant(name, role),
    revoke(name, held.length > 0 && random.chance(0.9) ? random.pick(held) : role),
  ]);
}

/** Describes the model in the form of `listed`. */
export function described({ authRevision, enabled, roles, users }: State): string[] {
  const boundsOf = ({ keys }: Span): string =>
    typeof keys === "string" ? `${keys} ${keys}\0` : Object.values(keys).join(" ");
  return [
    `${enabled} ${authRevision}`,
    ...[...users].map(([name, user]) => `user ${name}: ${[...user.roles].sort().join()}`),
    ...[...roles].flatMap(([name, grants]) => [
      `role ${name}`,
      ...[...grants.values()].map(({ access, span }) => `role ${name}: ${access} ${boundsOf(span)}`),
    ]),
  ].sort();
}

/** Asks the cluster for its users and roles. */
export async function listed(auth: Auth): Promise<string[]> {
  const [status, users, all] = await Promise.all([auth.status(), auth.users(), auth.roles()]);
  // The second role is asked for by its name.
  const roles = await Promise.all(all.map(async (role, at) => (at === 1 ? auth.role(role.name) : role)));
  const text = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();
  return [
    `${status.enabled} ${status.authRevision}`,
    ...users.map((user) => `user ${user.name}: ${user.roles.join()}`),
    ...roles.flatMap(({ name, permissions }) => [
      `role ${name}`,
      ...permissions.map(
        ({ access, range }) => `role ${name}: ${access} ${text(range.start)} ${text(range.end)}`,
      ),
    ]),
  ].sort();
}
