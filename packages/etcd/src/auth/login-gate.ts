import { NEEDS } from "@raftkv/node";
import { statusOfFailure } from "../api/caller.js";
import { INVALID_TOKEN } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Call, RequestListener, Route } from "../calls/call.js";
import type { Status } from "../wire/status.js";
import { Maintenance, Watch } from "../wire/index.js";
import { tokenOf } from "../api/identities.js";
import type { Identity } from "../api/identities.js";

/**
 * Identifies the user before a call reaches its service, and rejects the call if it lacks a required login or the root
 * role. The identity is stored in the call, so that the node can check the user's key permissions later.
 */
export function guardLogin(member: LocalMember, route: Route): Route {
  const { auth } = member.node;
  const requirementsByPath: Readonly<Record<string, string | undefined>> = NEEDS.etcd;
  // If the operator restricts the node's own status to root, etcd's Status call is restricted too.
  const isRootOnly = route.method === Maintenance.Status && member.node.options.statusAccess === "root";
  const methodRequirement = isRootOnly ? "root" : (requirementsByPath[route.method.path] ?? "root");
  // A watch stream is never rejected here. As in etcd, permissions are checked later, for each watch on the stream.
  const requirement = route.method === Watch.Watch ? "anybody" : methodRequirement;

  /** Returns the status with which to reject this user, or null if the call may proceed. */
  const refusalOf = ({ login, proof }: Identity): Status | null => {
    if (requirement === "anybody" || !auth.enabled) return null;
    if (proof === "invalid token") return INVALID_TOKEN;
    const refusal =
      requirement === "login" || requirement === "root" ? auth.refusalOf(login, requirement) : null;
    return refusal === null ? null : member.statusOf(refusal);
  };

  /**
   * Admits the call at once if it can, and then returns null: there is nothing to wait for. Otherwise the decision is
   * deferred, and the result is a promise of whether the call is admitted.
   */
  const admitOrDefer = (call: Call<unknown>): Promise<boolean> | null => {
    const token = tokenOf(call);
    // Resolve a token even while authentication is off: it may be turned on before the call is authorized.
    if (token === null && !auth.enabled) return null;
    const identityLookup = member.identitiesOf(call).of(token);
    if (identityLookup instanceof Promise || refusalOf(identityLookup) !== null)
      return decideAfterCatchUp(call, identityLookup);
    call.context = identityLookup;
    return null;
  };

  const decideAfterCatchUp = async (
    call: Call<unknown>,
    identityLookup: Identity | Promise<Identity>,
  ): Promise<boolean> => {
    // Catch up with the leader before rejecting the call. The leader may have granted a role or disabled authentication
    // in an entry that this member has not applied yet.
    const [identity, catchUpError] = await Promise.all([identityLookup, auth.catchUp()]);
    const refusal = refusalOf(identity);
    if (refusal !== null) call.fail(catchUpError === null ? refusal : member.statusOf(catchUpError));
    call.context = identity;
    return !call.isOver;
  };

  const whenAdmitted = (
    call: Call<unknown>,
    pendingAdmission: Promise<boolean>,
    proceed: () => void,
  ): void => {
    pendingAdmission
      .then((isAdmitted) => (isAdmitted ? proceed() : undefined))
      .catch((error: unknown) => call.fail(statusOfFailure(member, error)));
  };

  // A route has either `handle`, for a single request, or `open`, for a stream of requests.
  if (route.handle !== null) {
    const { handle } = route;
    return {
      ...route,
      handle(request, call) {
        const pendingAdmission = admitOrDefer(call);
        if (pendingAdmission === null) handle(request, call);
        else whenAdmitted(call, pendingAdmission, () => handle(request, call));
      },
    };
  }

  /** Passes the stream to its service. Each request on it counts as a use of the caller's token. */
  const openAdmittedStream = (call: Call<unknown>): RequestListener<unknown> => {
    const listener = route.open(call);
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
  };
  return {
    ...route,
    open(call) {
      const pendingAdmission = admitOrDefer(call);
      if (pendingAdmission === null) return openAdmittedStream(call);
      // The stream is paused until it is admitted, so no request arrives. Its end may, and is passed on afterwards.
      let listener: RequestListener<unknown> | null = null;
      let hasEnded = false;
      call.pause();
      whenAdmitted(call, pendingAdmission, () => {
        listener = openAdmittedStream(call);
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
    },
  };
}
