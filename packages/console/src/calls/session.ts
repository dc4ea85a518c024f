import type { Service } from "@raftkv/node";
import { defineCall } from "../call.js";
import { modeOf } from "../guard.js";
import { Refusal } from "../replies.js";

/**
 * Tells the page where it stands. The state is "noData" if this node has no store and so knows no users, "stranger" if
 * a login is needed, and otherwise "admitted". `others` lists the other nodes that may serve a console.
 */
const session = defineCall({
  kind: "open",
  takes: {},
  async run({ login, service }) {
    const { name, statusAccess = "anybody" } = service.options;
    const users = service.data()?.machine.users;
    if (users === undefined) {
      // No login can be checked, so the reason and the other nodes are shown only if `/v1/status` is public anyway.
      const isPublic = statusAccess === "anybody";
      const reason = isPublic ? await whyNoData(service) : "it cannot check logins";
      return { state: "noData" as const, reason, others: isPublic ? await othersOf(service) : [] };
    }
    const userNumber = login.numberIn(users);
    const rights = users.rightsOf(userNumber);
    if (rights === null) return { state: "stranger" as const };
    return {
      state: "admitted" as const,
      node: name,
      revision: service.data()?.store.revision ?? 0,
      hasLeader: service.leader !== null,
      others: await othersOf(service),
      /** The name is a byte string, or null while users are off. */
      user: users.enabled ? (users.numbered(userNumber)?.name ?? null) : null,
      isRoot: rights.isRoot,
      isReadOnly: modeOf(service) !== "on",
    };
  },
});

const login = defineCall({
  kind: "open",
  takes: { user: "text", password: "text" },
  async run(user, { password, user: name }) {
    const result = await user.service.auth.login(
      user.login,
      name,
      Buffer.from(password),
      () => user.isWaiting,
    );
    if ("code" in result) throw Refusal.of(result);
    return { ticket: result.ticket };
  },
});

async function othersOf(service: Service): Promise<{ name: string; address: string }[]> {
  const { members, name: own } = await service.status(false);
  return members.flatMap(({ client, name, witness }) =>
    name === own || witness || client === null ? [] : [{ name, address: client }],
  );
}

async function whyNoData(service: Service): Promise<string> {
  const { failure, healing, witness } = await service.status(false);
  if (failure !== null) return `it has failed with ${failure.code}, and its log says why`;
  if (healing !== null) return "it is replacing its damaged store with another member's snapshot";
  return witness
    ? "it is a witness, which only votes"
    : "it has not joined a cluster yet, or is still catching up";
}

export const SESSION_CALLS = { session, login };
