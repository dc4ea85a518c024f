import type { PackedFrame } from "@raftkv/protocol";
import type { Lane } from "@raftkv/protocol/peer";
import type { GroupId, LogWriter, RaftOptions, ServerId } from "raft-ts";
import type { ReplicaDiffersError } from "../base/errors.js";
import type { SpaceLevel } from "../base/space-level.js";
import type { Timings } from "../base/timings.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import type { NodeOptions } from "../settings/node-options.js";
import type { LeadershipOptions } from "./leadership/leadership.js";
import type { MembersOptions } from "./members/members.js";
import type { SpaceForEntries } from "./space-for-entries.js";
import type { CatchUpLimits } from "./replica/catch-up-limits.js";

/** The services that a node provides to the group it hosts. */
export interface GroupHost
  extends LeadershipOptions, Pick<MembersOptions, "places" | "onConfiguration" | "successor"> {
  readonly id: GroupId;
  readonly options: NodeOptions;
  readonly record: NodeRecord;
  readonly isEmbedded: boolean;
  readonly catchUpLimits: CatchUpLimits;
  readonly raftLimits: Partial<RaftOptions>;
  readonly log: LogWriter;
  readonly timings: Timings;
  readonly space: SpaceForEntries;
  /** Returns the kinds of write for which the leader and a majority have disk space (W14). */
  readonly spaceLevel: () => SpaceLevel;
  /** Returns whether a member's disk is too full for the log, so that only a snapshot can free space there (W15). */
  readonly isStranded: (member: ServerId) => boolean;
  /** Returns the index up to which another member has said that its log is synced and committed, or 0 (R27). */
  readonly watermarkOf: (member: ServerId) => number;
  readonly send: (peer: ServerId, lane: Lane, frame: PackedFrame) => void;
  /** The newest log format that this node supports. */
  readonly logFormat: number;
  /** Returns the newest log format that a reachable member supports, or null if that is unknown. */
  readonly logFormatOf: (server: ServerId) => number | null;
  /** Is called for each write and linearizable read, whose timeouts need ticks. */
  readonly onRequest: () => void;
  /** Returns the pause between an idle leader's heartbeats that a member accepts, or 0. */
  readonly quietMsOf: (server: ServerId) => number;
  /** Returns how far the backup lets the log be compacted, given the index that the group wants (B4). */
  readonly compactable: (wanted: number) => number;
  /** Called when the applied index has advanced: after the results of each batch, and after a snapshot is installed. */
  readonly onApplied: () => void;
  /** Called on a fatal error, such as a violated invariant or a failure of the log or the store (R17, W1, F4). */
  readonly onFailed: (error: unknown) => void;
  /** Called when a damaged store starts healing. Clients must use other members until the store is replaced (S12). */
  readonly onHealing: () => void;
  /** Called when this replica's hash differs from the majority's. */
  readonly onDiffers: (error: ReplicaDiffersError) => void;
}
