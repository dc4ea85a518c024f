// A stamp is stored with each change, and gives its log time, user and client as numbers. This file builds an entry's
// stamp, and translates a stamp into a date and an author for readers of the history.
import type { Author, RevisionSummary } from "@raftkv/protocol/model";
import type { Stamp } from "@raftkv/store";
import { textOf } from "../bytes/bytes.js";
import type { Command } from "../command/command.js";
import type { CommandReader } from "../command/command-codec.js";
import { REVERT_FORMAT } from "../command/log-format.js";
import type { MachineState } from "../state/machine-state.js";
import { KEY_EXPIRY, LEASE_EXPIRY, STREAM_UPKEEP, splitLabel } from "./authors.js";

/** An undo adds this to the client number in its stamp, to distinguish its writes from ordinary ones (F17). */
const BY_UNDO = 2 ** 40;
/**
 * The bits above `BY_UNDO` have room for a *trace*: the first revision that the undo took back, modulo this number.
 * Together with the restored value, that tells which of several equal writes the key has returned to.
 */
const TRACES = 4_096;

/** The stamp of the entry that is being applied. It depends only on the log (F16). One instance is reused. */
export class EntryStamp implements Stamp {
  logTimeMs = 0;
  user = 0;
  client = 0;

  /** The entry has the user's current number, which can change, so the stamp stores the permanent `id` instead. */
  of(
    { client, kind, stampMs, user }: Pick<CommandReader, "client" | "kind" | "stampMs" | "user">,
    state: MachineState,
  ): Stamp {
    this.logTimeMs = Math.max(state.logTimeMs, stampMs);
    this.user = user === 0 ? 0 : (state.users.numbered(user)?.id ?? 0);
    this.client = client === 0 ? clusterClientOf(kind) : state.authors.numberOf(client);
    if (kind === "undo" && state.settings.logFormat >= REVERT_FORMAT) this.client += BY_UNDO;
    return this;
  }
}

/** Returns the reserved client number for a command by which the cluster itself deletes keys, or 0. */
function clusterClientOf(kind: Command["kind"]): number {
  if (kind === "expire") return KEY_EXPIRY;
  if (kind === "clock") return LEASE_EXPIRY;
  return kind === "streamUpkeep" ? STREAM_UPKEEP : 0;
}

export function isOfUndo(stamp: Stamp | null): boolean {
  return stamp !== null && stamp.client >= BY_UNDO;
}

/** Returns the stamp for an undo's write that takes back the key's changes from `revision` on. */
export function withTrace({ client, logTimeMs, user }: Stamp, revision: number): Stamp {
  return { logTimeMs, user, client: client + BY_UNDO * (1 + (revision % TRACES)) };
}

/** Returns whether the undo may have begun at `revision`. One without a trace may have begun anywhere. */
export function mayUndoFrom(stamp: Stamp | null, revision: number): boolean {
  const trace = Math.floor((stamp?.client ?? 0) / BY_UNDO) - 2;
  return trace < 0 || trace === revision % TRACES;
}

export function isOfExpiry(stamp: Stamp | null): boolean {
  return stamp?.client === KEY_EXPIRY || stamp?.client === LEASE_EXPIRY;
}

/** The viewer is the user who reads the history. */
export interface Viewer {
  /** The user's number, or 0. */
  readonly user: number;
  /** The node's own wall-clock time minus log time. It is used where the voters have not agreed on that offset yet. */
  readonly originMs: number;
  /** Whether the viewer has direct access to the data files, so that no permission applies. */
  readonly isOwner?: boolean;
}

type Meaning = Pick<RevisionSummary, "timeMs" | "isTimeApproximate" | "author">;

const CLUSTER_AUTHOR_KINDS = new Map<number, Author["kind"]>([
  [KEY_EXPIRY, "expiry"],
  [LEASE_EXPIRY, "leaseExpiry"],
  [STREAM_UPKEEP, "streamUpkeep"],
]);
const NOBODY = { user: null, client: null, address: null };

/** Returns a stamp's date and author. An origin is wall-clock time minus log time, or 0 if none has been agreed. */
export function meaningOf(
  revision: number,
  stamp: Stamp | null,
  viewer: Viewer,
  state: MachineState,
): Meaning {
  if (stamp === null) return { timeMs: null, isTimeApproximate: false, author: null };
  const originMs = state.origins.of(revision);
  return {
    timeMs: Math.max(0, stamp.logTimeMs + (originMs === 0 ? viewer.originMs : originMs)),
    isTimeApproximate: state.origins.isApproximate(revision),
    author: authorOf(stamp, viewer, state),
  };
}

function authorOf({ client, user }: Stamp, viewer: Viewer, { authors, users }: MachineState): Author {
  const clusterKind = CLUSTER_AUTHOR_KINDS.get(client);
  if (clusterKind !== undefined) return { kind: clusterKind, ...NOBODY };
  const maySee = users.rightsOf(viewer.user)?.isRoot === true || users.numbered(viewer.user)?.id === user;
  if (!maySee && viewer.isOwner !== true) return { kind: "hidden", ...NOBODY };
  const encodedUserName = user === 0 ? null : (users.withId(user)?.name ?? authors.formerUser(user));
  const label = authors.labelOf(client % BY_UNDO);
  const { address = null, name = null } = label === null ? {} : splitLabel(label);
  const userName = encodedUserName === null ? null : textOf(encodedUserName);
  return { kind: "client", user: userName, client: name, address };
}

/**
 * Returns whether the author matches the filter `by`, which is a user, a client name, an address, or their displayed
 * combination. A null filter matches all changes but the cluster's own.
 *
 * If the author was not logged in, `by` may also be the person in the CLI's client name: "ann" or "ann@laptop" in
 * "raftkv-cli ann@laptop". With a login that would mislead, because everybody is root in a container.
 */
export function isBy(author: Author | null, by: string | null): boolean {
  if (author === null || author.kind === "hidden") return by === null;
  if (author.kind !== "client") return false;
  const { address, client, user } = author;
  const person = user === null ? /^raftkv-cli (([^@]*)@.*)$/.exec(client ?? "") : null;
  const shown = `${client}, ${address}`;
  return (
    by === null || [user, address, client, shown, `${user} (${shown})`, person?.[1], person?.[2]].includes(by)
  );
}
