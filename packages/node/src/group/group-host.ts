import type { Lane, PackedFrame } from "@raftkv/protocol";
import type { GroupId, LogWriter, ServerId } from "raft-ts";
import type { NodeRecord } from "../data-dir/identity.js";
import type { ReplicaDiffersError } from "../base/errors.js";
import type { Timings } from "../base/timings.js";
import type { NodeOptions } from "../settings/options.js";
import type { LeadershipOptions } from "./leadership.js";
import type { MembersOptions } from "./members/members.js";
import type { SpaceForEntries } from "./space-for-entries.js";

/** What a group needs of the node that hosts it. */
export interface GroupHost extends LeadershipOptions, Pick<MembersOptions, "places" | "onConfiguration"> {
  readonly id: GroupId;
  readonly options: NodeOptions;
  readonly record: NodeRecord;
  readonly log: LogWriter;
  readonly timings: Timings;
  readonly space: SpaceForEntries;
  readonly send: (peer: ServerId, lane: Lane, frame: PackedFrame) => void;
  /** The newest format of the log that this node understands. */
  readonly logFormat: number;
  /** The newest format of the log that a reachable member understands; null when that is not known. */
  readonly logFormatOf: (server: ServerId) => number | null;
  /** Clients may see everything up to the applied index. It is called after the results of each batch, and after a snapshot. */
  readonly onApplied: () => void;
  /** The node must end: an invariant is broken, or the log or the store has failed (R17, W1, F4). */
  readonly onFailed: (error: unknown) => void;
  /** The store is damaged, and heals: clients must go elsewhere meanwhile (S12). */
  readonly onHealing: () => void;
  /** See `HashChecksOptions`. */
  readonly onDiffers: (error: ReplicaDiffersError) => void;
}
