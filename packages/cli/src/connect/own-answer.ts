// Gets a member's condition from that member itself, although an address may lead to another node each time (C30).
import type { NodeStatus } from "@raftkv/node";
import { fieldsOf, httpRequest, normalAddress } from "@raftkv/launcher";
import type { HttpAnswer, Probe, Question, Route } from "@raftkv/launcher";
import type { NodeRow } from "./node-table.js";

/** The node adds its condition and its identity, `node`, to the answer. */
export const REACHED = "/reached?identify=true";

export type Identity = Pick<NodeStatus, "clusterId" | "name" | "runId"> & Partial<NodeStatus>;

export const reachedIn = (
  answer: Probe<HttpAnswer>,
): { condition?: string; reason?: string; node?: Identity } => (answer.ok ? fieldsOf(answer.value.body) : {});

/** Returns the client address that a node's own list gives for it. */
export const clientOf = ({ members, name }: Identity) => members?.find((one) => one.name === name)?.client;

/** Returns the member's own answer to `/reached`, and the route on which it came. */
export async function askReached(row: NodeRow, question: Question): Promise<[Probe<HttpAnswer>, Route]> {
  const { name, route: first, status } = row;
  const isOwn = (node: Identity | undefined): boolean =>
    node !== undefined && node.name === (name ?? node.name) && node.clusterId === (status ?? node).clusterId;
  const others = [
    { ...first, member: name ?? undefined },
    { address: (status && clientOf(status)) ?? first.address },
  ];
  for (const route of leadsOnlyTo(status, first) ? [first, ...others] : [...others, first]) {
    const answer = await httpRequest(route, REACHED, question);
    if (answer.ok ? isOwn(reachedIn(answer).node) : route === first) return [answer, route];
  }
  return [{ ok: false, reason: `no answer at ${first.address} is known to be its own` }, first];
}

/** Returns whether a route names the member, or has an address that only this member advertises. */
function leadsOnlyTo(status: NodeStatus | null, { address, member }: Route): boolean {
  if (status === null || member !== undefined) return true;
  if (clientOf(status) === undefined) return status.clusterId !== null;
  // An empty node does not know the others' addresses, so any of them may be this one.
  const there = status.members.filter(
    ({ client }) => !client || normalAddress(client) === normalAddress(address),
  );
  return status.members.length === 1 || (there.length === 1 && there[0]?.name === status.name);
}
