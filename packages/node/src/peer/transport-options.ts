import type { DataMessage, PeerFrame } from "@raftkv/protocol/peer";
import type { ServerId } from "raft-ts";
import type { FitnessReport } from "../base/fitness-report.js";
import type { Logger } from "../log-lines/logger.js";
import type { NodeOptions } from "../settings/node-options.js";
import type { AcceptorOptions } from "./acceptor.js";
import type { Formation } from "./formation/formation.js";
import type { ForwardEnds } from "./forward-lane.js";
import type { WatermarksOptions } from "./watermarks.js";

export interface TransportOptions extends Pick<WatermarksOptions, "status" | "recovered"> {
  readonly options: NodeOptions;
  readonly formation: Formation;
  readonly logger: Logger;
  readonly forwarding: () => ForwardEnds;
  readonly onSocket?: AcceptorOptions["onSocket"];
  readonly onRelayed: AcceptorOptions["onRelayed"];
  readonly onFrame: (frame: PeerFrame) => void;
  readonly onDataMessage: (peer: ServerId, message: DataMessage) => void;
  /** Called when a peer's control connection to this node has closed. */
  readonly onConnectionLost: (peer: ServerId) => void;
  /** Called when messages in flight to this peer may have been lost. */
  readonly onUnreachable: (peer: ServerId) => void;
  /** Called when `spaceReports` has changed. */
  readonly onSpaceReport: () => void;
  readonly onFitnessReport: (peer: string, fitness: FitnessReport) => void;
  /** Called when a member reports that this server was removed. */
  readonly onRemoved: () => void;
  /** Called when `whyClone` has changed. */
  readonly onCloneChanged?: () => void;
  readonly onFailed: (error: unknown) => void;
}
