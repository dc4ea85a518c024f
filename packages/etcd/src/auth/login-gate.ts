import { NEEDS } from "@raftkv/node";
import { statusOfFailure } from "../api/caller.js";
import { INVALID_TOKEN } from "../api/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Call, RequestListener, Route } from "../grpc/call.js";
import type { Status } from "../grpc/status.js";
import { Maintenance, Watch } from "../wire/index.js";
import { tokenOf } from "./identities.js";
import type { Identity } from "./identities.js";

/**
 * Finds out whose a call is before its service sees it, and refuses one that lacks a login or the role root. Permissions on keys are
 * judged by the node, for the identity that is left in the call here.
 */
export function guardLogin(member: LocalMember, route: Route): Route {
  const { auth } = member.node;
  const needs: Readonly<Record<string, string | undefined>> = NEEDS.etcd;
  // An operator who keeps the node's own status for root means etcd's too.
  const isClosed = route.method === Maintenance.Status && member.node.options.statusAccess === "root";
  const listed = isClosed ? "root" : (needs[route.method.path] ?? "root");
  // etcd refuses each watch by itself, and leaves the stream open.
  const need = route.method === Watch.Watch ? "anybody" : listed;

  const refusalOf = ({ login, proof }: Identity): Status | null => {
    if (need === "anybody" || !auth.enabled) return null;
    if (proof === "invalid token") return INVALID_TOKEN;
    const refusal = need === "login" || need === "root" ? auth.refusalOf(login, need) : null;
    return refusal === null ? null : member.statusOf(refusal);
  };

  /** Returns null if the call may go on at once, and else a promise of whether it may. */
  const admit = (call: Call<unknown>): Promise<boolean> | null => {
    const token = tokenOf(call);
    // A token counts also while authentication is off here, since it may be on by the time that the call is judged.
    if (token === null && !auth.enabled) return null;
    const found = member.identitiesOf(call).of(token);
    if (found instanceof Promise || refusalOf(found) !== null) return admitLater(call, found);
    call.context = found;
    return null;
  };

  const admitLater = async (call: Call<unknown>, found: Identity | Promise<Identity>): Promise<boolean> => {
    // The leader may have acknowledged a role, or the end of authentication, that this member has yet to apply.
    const [identity, behind] = await Promise.all([found, auth.catchUp()]);
    const refusal = refusalOf(identity);
    if (refusal !== null) call.fail(behind === null ? refusal : member.statusOf(behind));
    call.context = identity;
    return !call.isOver;
  };

  const whenAdmitted = (call: Call<unknown>, admitted: Promise<boolean>, goOn: () => void): void => {
    admitted
      .then((isAdmitted) => (isAdmitted ? goOn() : undefined))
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
