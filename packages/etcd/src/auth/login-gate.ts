import { NEEDS } from "@raftkv/node";
import { statusOfFailure } from "../api/caller.js";
import { INVALID_TOKEN } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Call, DuplexHandler, RequestListener, Route } from "../calls/call.js";
import type { Status } from "../wire/status.js";
import { Maintenance, Watch } from "../wire/index.js";
import { tokenOf } from "../api/identities.js";
import type { Identity } from "../api/identities.js";

/**
 * Identifies the user before a call reaches its service, and rejects the call if it lacks a required login or the root
 * role. The identity is stored in the call, so that the node can check the user's key permissions later.
 */
export function guardLogin(member: LocalMember, route: Route): Route {
  const requirement = requirementOf(member, route);
  // A route has either `open`, for a stream of requests, or `handle`, for a single request.
  if (route.handle === null)
    return { ...route, open: (call) => openOnceAdmitted(member, requirement, route.open, call) };
  const { handle } = route;
  return {
    ...route,
    handle(request, call) {
      const pendingAdmission = admitOrDefer(member, requirement, call);
      if (pendingAdmission === null) handle(request, call);
      else whenAdmitted(member, call, pendingAdmission, () => handle(request, call));
    },
  };
}

/** Returns who may call the method, such as "anybody", "login" or "root". */
function requirementOf(member: LocalMember, { method }: Route): string {
  // A watch stream is never rejected here. As in etcd, permissions are checked later, for each watch on the stream.
  if (method === Watch.Watch) return "anybody";
  // If the operator restricts the node's own status to root, etcd's Status call is restricted too.
  if (method === Maintenance.Status && member.node.options.statusAccess === "root") return "root";
  const requirementsByPath: Readonly<Record<string, string | undefined>> = NEEDS.etcd;
  return requirementsByPath[method.path] ?? "root";
}

/**
 * Admits the call at once if it can, and then returns null: there is nothing to wait for. Otherwise the decision is
 * deferred, and the result is a promise of whether the call is admitted.
 */
function admitOrDefer(
  member: LocalMember,
  requirement: string,
  call: Call<unknown>,
): Promise<boolean> | null {
  const token = tokenOf(call);
  // Resolve a token even while authentication is off: it may be turned on before the call is authorized.
  if (token === null && !member.node.auth.enabled) return null;
  const identityLookup = member.identitiesOf(call).of(token);
  if (identityLookup instanceof Promise || refusalOf(member, requirement, identityLookup) !== null)
    return decideAfterCatchUp(member, requirement, call, identityLookup);
  call.context = identityLookup;
  return null;
}

/** Returns the status with which to reject this user, or null if the call may proceed. */
function refusalOf(member: LocalMember, requirement: string, { login, proof }: Identity): Status | null {
  const { auth } = member.node;
  if (requirement === "anybody" || !auth.enabled) return null;
  if (proof === "invalid token") return INVALID_TOKEN;
  const refusal =
    requirement === "login" || requirement === "root" ? auth.refusalOf(login, requirement) : null;
  return refusal === null ? null : member.statusOf(refusal);
}

/**
 * Catches up with the leader before rejecting the call. The leader may have granted a role or disabled authentication
 * in an entry that this member has not applied yet.
 */
async function decideAfterCatchUp(
  member: LocalMember,
  requirement: string,
  call: Call<unknown>,
  identityLookup: Identity | Promise<Identity>,
): Promise<boolean> {
  const { auth } = member.node;
  const [identity, catchUpError] = await Promise.all([identityLookup, auth.catchUp()]);
  const refusal = refusalOf(member, requirement, identity);
  if (refusal !== null) call.fail(catchUpError === null ? refusal : member.statusOf(catchUpError));
  call.context = identity;
  return !call.isOver;
}

function whenAdmitted(
  member: LocalMember,
  call: Call<unknown>,
  pendingAdmission: Promise<boolean>,
  proceed: () => void,
): void {
  pendingAdmission
    .then((isAdmitted) => (isAdmitted ? proceed() : undefined))
    .catch((error: unknown) => call.fail(statusOfFailure(member, error)));
}

function openOnceAdmitted(
  member: LocalMember,
  requirement: string,
  open: DuplexHandler<unknown, unknown>,
  call: Call<unknown>,
): RequestListener<unknown> {
  const pendingAdmission = admitOrDefer(member, requirement, call);
  if (pendingAdmission === null) return notingTokenUse(member, call, open(call));
  // The stream is paused until it is admitted, so no request arrives. Its end may, and is passed on afterwards.
  let listener: RequestListener<unknown> | null = null;
  let hasEnded = false;
  call.pause();
  whenAdmitted(member, call, pendingAdmission, () => {
    listener = notingTokenUse(member, call, open(call));
    if (hasEnded) listener.onEnd();
    call.resume();
  });
  return {
    onRequest: (request) => listener?.onRequest(request),
    onEnd() {
      hasEnded = true;
      listener?.onEnd();
    },
  };
}

/** Wraps a stream's listener, so that each request counts as a use of the caller's token. */
function notingTokenUse(
  member: LocalMember,
  call: Call<unknown>,
  listener: RequestListener<unknown>,
): RequestListener<unknown> {
  const token = tokenOf(call);
  if (token === null) return listener;
  const identities = member.identitiesOf(call);
  return {
    onRequest(request) {
      identities.noteUse(token);
      listener.onRequest(request);
    },
    onEnd: () => listener.onEnd(),
  };
}
