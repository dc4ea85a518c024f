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
  const needs: Readonly<Record<string, string | undefined>> = NEEDS.etcd;
  // If the operator restricts the node's own status to root, etcd's Status call is restricted too.
  const isRootOnly = route.method === Maintenance.Status && member.node.options.statusAccess === "root";
  const listed = isRootOnly ? "root" : (needs[route.method.path] ?? "root");
  // A watch stream is never rejected here. As in etcd, permissions are checked later, for each watch on the stream.
  const need = route.method === Watch.Watch ? "anybody" : listed;

  const refusalOf = ({ login, proof }: Identity): Status | null => {
    if (need === "anybody" || !auth.enabled) return null;
    if (proof === "invalid token") return INVALID_TOKEN;
    const refusal = need === "login" || need === "root" ? auth.refusalOf(login, need) : null;
    return refusal === null ? null : member.statusOf(refusal);
  };

  /** Returns null if the call can proceed immediately, otherwise a promise of whether it may proceed. */
  const admit = (call: Call<unknown>): Promise<boolean> | null => {
    const token = tokenOf(call);
    // Resolve a token even while authentication is off: it may be turned on before the call is authorized.
    if (token === null && !auth.enabled) return null;
    const found = member.identitiesOf(call).of(token);
    if (found instanceof Promise || refusalOf(found) !== null) return admitLater(call, found);
    call.context = found;
    return null;
  };

  const admitLater = async (call: Call<unknown>, found: Identity | Promise<Identity>): Promise<boolean> => {
    // Catch up with the leader before rejecting the call. The leader may have granted a role or disabled authentication
    // in an entry that this member has not applied yet.
    const [identity, catchUpError] = await Promise.all([found, auth.catchUp()]);
    const refusal = refusalOf(identity);
    if (refusal !== null) call.fail(catchUpError === null ? refusal : member.statusOf(catchUpError));
    call.context = identity;
    return !call.isOver;
  };

  const whenAdmitted = (call: Call<unknown>, admitted: Promise<boolean>, proceed: () => void): void => {
    admitted
      .then((isAdmitted) => (isAdmitted ? proceed() : undefined))
      .catch((error: unknown) => call.fail(statusOfFailure(member, error)));
  };

  if (route.handle !== null) {
    const { handle } = route;
    return {
      ...route,
      handle(request, call) {
        const admitted = admit(call);
        if (admitted === null) handle(request, call);
        else whenAdmitted(call, admitted, () => handle(request, call));
      },
    };
  }
  const open = (call: Call<unknown>): RequestListener<unknown> => {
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
      const admitted = admit(call);
      if (admitted === null) return open(call);
      let listener: RequestListener<unknown> | null = null;
      let hasEnded = false;
      call.pause();
      whenAdmitted(call, admitted, () => {
        listener = open(call);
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
