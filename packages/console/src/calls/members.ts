// The `…Request` functions take a request id and a deadline first. A deadline of 0 means the node's default.
import { isMemberName } from "@raftkv/protocol/member-name";
import { leaderTransferRequest, memberChangeRequest, memberListRequest } from "@raftkv/protocol";
import type { AuthQuery, AuthView, MemberListReply } from "@raftkv/protocol";
import { byteString, defineCall } from "../call.js";
import { Refusal } from "../replies.js";
import type { ConsoleUser } from "../console-user.js";

const ASK_MS = 1_000;

/** Only the leader knows who is alive and who lags. Without a leader, the list is this node's own. */
const members = defineCall({
  kind: "read",
  takes: {},
  run: (user) =>
    user.askLeader<MemberListReply>(memberListRequest(0, ASK_MS, false)).then(
      (reply) => reply.members,
      () => user.service.members(),
    ),
});

const transferLeadership = defineCall({
  kind: "write",
  takes: { name: "text" },
  async run(user, { name }) {
    await user.askLeader(leaderTransferRequest(0, 0, memberName(name)));
    return {};
  },
});

const promote = defineCall({
  kind: "write",
  takes: { name: "text" },
  async run(user, { name }) {
    await user.askLeader(
      memberChangeRequest(0, 0, { kind: "promote", name: memberName(name), force: false }),
    );
    return {};
  },
});

/** Root sees all users and roles. Any other user sees its own account and roles. */
const users = defineCall({
  kind: "read",
  takes: {},
  async run(user) {
    const ownAccount = await user.read("login", ({ machine, rights }) =>
      rights.isRoot ? null : machine.users.numbered(user.login.numberIn(machine.users)),
    );
    const text = (stored: string): string => Buffer.from(stored, "latin1").toString();
    const queries: AuthQuery[] =
      ownAccount === null
        ? [{ kind: "users" }, { kind: "roles" }]
        : [
            { kind: "user", name: text(ownAccount.name) },
            ...ownAccount.roles.map((role) => ({ kind: "role" as const, name: text(role) })),
          ];
    const views = await Promise.all(queries.map((query) => ask(user, query)));
    const roles = views
      .flatMap((view) => view.roles)
      .map(({ name, permissions }) => ({
        name,
        permissions: permissions.map(({ access, range: { start, end } }) => ({
          access,
          start: byteString(start),
          end: end === null ? null : byteString(end),
        })),
      }));
    return { enabled: user.service.auth.enabled, users: views.flatMap((view) => view.users), roles };
  },
});

async function ask(user: ConsoleUser, query: AuthQuery): Promise<AuthView> {
  const view = await user.connection.queryAuth(query);
  if ("code" in view) throw Refusal.of(view);
  return view;
}

function memberName(name: string): string {
  if (isMemberName(name)) return name;
  throw new Refusal("INVALID_ARGUMENT", "this is not the name of a member");
}

export const MEMBER_CALLS = { members, transferLeadership, promote, users };
