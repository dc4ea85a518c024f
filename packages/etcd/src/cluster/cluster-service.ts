// Serves etcd's Cluster service by sending native requests to the leader. Their first two arguments are a request id,
// which is ignored, and a deadline, which is left unset as 0.
import { Op, memberChangeRequest, memberListRequest } from "@raftkv/protocol";
import type { MemberInfo, MembersChange } from "@raftkv/protocol";
import { asyncRoute } from "../api/caller.js";
import type { Caller } from "../api/caller.js";
import { BAD_URLS, MEMBER_NOT_FOUND, NOT_LEARNER, refuse } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Route } from "../calls/call.js";
import { Cluster } from "../wire/index.js";
import type { Id, Member } from "../wire/index.js";
import { memberIdOf, newMemberName } from "../api/member-ids.js";

const PEER_URL = /^https?:\/\/((?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):([0-9]{1,5}))$/;

export function clusterRoutes(member: LocalMember): Route[] {
  const listResponse = (members: readonly MemberInfo[]) => ({
    // As in etcd, these headers have no revision.
    header: member.header(0),
    members: members.map((info) => toMember(member, info)).sort((a, b) => (a.ID < b.ID ? -1 : 1)),
  });
  const change = async (caller: Caller, membersChange: MembersChange): Promise<readonly MemberInfo[]> =>
    (await caller.ask(Op.memberChange, memberChangeRequest(1, 0, membersChange))).members;
  return [
    asyncRoute(member, Cluster.MemberList, async ({ linearizable }, caller) =>
      listResponse(linearizable ? await leadersList(caller) : member.node.members()),
    ),
    asyncRoute(member, Cluster.MemberAdd, async ({ isLearner, peerURLs }, caller) => {
      const name = newMemberName();
      const peer = addressOf(peerURLs);
      const members = await change(caller, {
        kind: "add",
        name,
        peer,
        witness: false,
        learnerOnly: isLearner,
      });
      member.node.logger.info(`a member was added at ${peer}: start it with --join --name ${name}`);
      return {
        ...listResponse(members),
        member: { ID: memberIdOf({ name, serverId: null }), peerURLs, isLearner },
      };
    }),
    asyncRoute(member, Cluster.MemberRemove, async ({ ID }, caller) => {
      const { name, serverId } = await find(caller, ID);
      return listResponse(await change(caller, { kind: "remove", name, serverId, force: false }));
    }),
    asyncRoute(member, Cluster.MemberUpdate, async ({ ID, peerURLs }, caller) => {
      const { name } = await find(caller, ID);
      return listResponse(await change(caller, { kind: "update", name, peer: addressOf(peerURLs) }));
    }),
    asyncRoute(member, Cluster.MemberPromote, async ({ ID }, caller) => {
      const learner = await find(caller, ID);
      if (!isLearnerToEtcd(learner)) refuse(NOT_LEARNER);
      return listResponse(await change(caller, { kind: "promote", name: learner.name, force: false }));
    }),
  ];
}

/**
 * Returns whether etcd's clients should see the member as a learner. A member that was added as a voter (`willVote`) is
 * a learner internally until it has caught up, but is reported as a voter from the start.
 */
export function isLearnerToEtcd({ role, willVote }: MemberInfo): boolean {
  return role !== "voter" && !willVote;
}

async function leadersList(caller: Caller): Promise<readonly MemberInfo[]> {
  return (await caller.ask(Op.memberList, memberListRequest(1, 0, true))).members;
}

async function find(caller: Caller, id: Id): Promise<MemberInfo> {
  return (await leadersList(caller)).find((info) => memberIdOf(info) === id) ?? refuse(MEMBER_NOT_FOUND);
}

/** Validates all the URLs and returns the address of the first, since a member has only one peer address. */
function addressOf(urls: readonly string[]): string {
  const addresses = urls.map((url) => {
    const [, address, port] = PEER_URL.exec(url.trim()) ?? [];
    return address !== undefined && Number(port) >= 1 && Number(port) <= 65_535 ? address : refuse(BAD_URLS);
  });
  return addresses[0] ?? refuse(BAD_URLS);
}

/**
 * Converts a member to etcd's form, in which an empty name means "not started". A witness is listed without a client
 * URL, so that clients do not connect to it.
 */
function toMember({ node: { options } }: LocalMember, info: MemberInfo): Member {
  const url = (address: string, certificates: unknown): string =>
    `${certificates === null ? "http" : "https"}://${address}`;
  const { client, name, peer, role, witness } = info;
  return {
    ID: memberIdOf(info),
    name: role === "unstarted" ? "" : name,
    peerURLs: [url(peer, options.peerCertificates)],
    clientURLs: client === null || witness ? [] : [url(client, options.clientCertificates)],
    isLearner: isLearnerToEtcd(info),
  };
}
