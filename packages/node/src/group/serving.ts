import type { StateMachine, UsersView } from "@raftkv/fsm";
import type { Store } from "@raftkv/store";
import type { LogWriter } from "raft-ts";
import type { OpenedGroup } from "./open-group.js";
import type { Group } from "./group.js";
import type { Calls } from "../base/conditions.js";
import type { RequestRefusal } from "../base/refusals.js";
import { unavailable } from "../base/refusals.js";

// Three types describe what a node serves from. The node owns a `Serving`, request handlers see the narrower
// `ServingGroup`, and a read that is about to run gets a `ServingData`, in which nothing is null.

/** The parts that a node has once its group is open. */
export interface Serving extends OpenedGroup {
  readonly log: LogWriter;
  readonly calls: Calls;
  /** Null on a witness, and while a snapshot is replacing the store (S10). */
  readonly store: Store | null;
}

export interface ServingGroup {
  readonly group: Group;
  readonly calls: Calls;
  readonly store: Store | null;
  /** Null on a witness (R24). */
  readonly data: {
    readonly replica: { readonly machine: StateMachine; readonly users: UsersView | null };
  } | null;
}

/** The currently readable state. Do not keep it across event-loop turns, since a snapshot may replace it (S10). */
export interface ServingData {
  readonly group: Group;
  readonly store: Store;
  readonly machine: StateMachine;
}

/** Returns null if this node has no data, or must not serve it (W1). */
export function readableData(serving: ServingGroup | null): ServingData | null {
  if (serving === null || serving.store === null || serving.data === null) return null;
  return { group: serving.group, store: serving.store, machine: serving.data.replica.machine };
}

/** Returns the error for a read that this node cannot serve. `whyNot` explains a `serving` that is null. */
export function readRefusal(serving: ServingGroup | null, whyNot: () => string): RequestRefusal {
  if (serving === null) return unavailable(whyNot());
  const { group, store } = serving;
  const obstacle = whyReceiving(group) ?? whyNoData(group.hasData, store === null);
  const refusal = { code: "UNAVAILABLE", message: obstacle ?? NOT_CONFIRMED, leader: group.leader } as const;
  return obstacle === null ? { ...refusal, lacksLeader: true } : refusal;
}

/** Returns why a read or a probe should not wait for this node to catch up: a long transfer, or a full disk. */
export function whyReceiving(group: ServingGroup["group"]): string | null {
  const { data, missedIndex } = group;
  const progress = data?.snapshots.progress ?? null;
  if (progress !== null) return `this node is ${progress}`;
  // `missedIndex` is the leader's commit index if this node dropped the latest append for lack of space, or else 0.
  const isLeftBehind =
    data?.snapshots.lacksSpace === true || (missedIndex > 0 && missedIndex > group.status.lastIndex);
  return isLeftBehind ? "this node has no disk space to catch up with the leader" : null;
}

/** Returns the error for a watch, or null if it can be served. Watches simply wait while a snapshot is installed. */
export function watchRefusal(serving: ServingGroup | null, whyNot: () => string): RequestRefusal | null {
  if (serving === null) return unavailable(whyNot());
  return serving.group.hasData ? null : unavailable("this node is a witness: it has no data");
}

const NOT_CONFIRMED = "no leader confirmed the read: none is known, or it has just changed";

function whyNoData(hasData: boolean, noStore: boolean): string | null {
  if (!hasData) return "this node is a witness: it has no data";
  return noStore ? "this node is installing a snapshot" : null;
}
