import type { StateMachine, UsersView } from "@raftkv/fsm";
import type { Store } from "@raftkv/store";
import type { Group } from "../group/group.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import { unavailable } from "../group/writes/refusals.js";

/** The group that serves clients. */
export interface ServingGroup {
  readonly group: Group;
  /** Null at a witness, and for the moment in which a snapshot takes its place (S10). */
  readonly store: Store | null;
  /** Null at a witness (R24). */
  readonly data: {
    readonly replica: { readonly machine: StateMachine; readonly users: UsersView | null };
  } | null;
}

/** What can be read at this moment. Not to be kept over a turn: a snapshot may take its place (S10). */
export interface ServingData {
  readonly group: Group;
  readonly store: Store;
  readonly machine: StateMachine;
}

/** Null when this node has nothing to show, or must not show it (W1). */
export function readableData(serving: ServingGroup | null): ServingData | null {
  if (serving === null || serving.store === null || serving.data === null) return null;
  return { group: serving.group, store: serving.store, machine: serving.data.replica.machine };
}

/** Why a read is not answered here. */
export function readRefusal(serving: ServingGroup | null, whyNot: () => string): RequestRefusal {
  if (serving === null) return unavailable(whyNot());
  const { group, store } = serving;
  return { code: "UNAVAILABLE", message: whyNoRead(group.hasData, store === null), leader: group.leader };
}

function whyNoRead(hasData: boolean, noStore: boolean): string {
  if (!hasData) return "this node is a witness: it has no data";
  return noStore
    ? "this node is installing a snapshot"
    : "no leader confirmed the read: none is known, or it has just changed";
}
