import type { LogBase, Message, ServerId } from "../../dist/core/index.js";
import type { SimBase, SimEntry } from "./entry.js";
import type { Machine } from "./machine.js";

/** The state machine at an index, with the corresponding log base. */
export interface Snapshot extends SimBase {
  readonly machine: Machine;
}

/** A message from the core, with the entry bodies that the shell attached. */
export interface CorePacket {
  readonly kind: "core";
  readonly from: ServerId;
  readonly to: ServerId;
  readonly message: Message;
  readonly entries: readonly SimEntry[];
  /** The chain hash of the base in an `installSnapshot` message. */
  readonly baseChain: number;
}

/** A chunk of snapshot data, which the shells exchange without involving the cores. */
export interface ChunkPacket {
  readonly kind: "chunk";
  readonly from: ServerId;
  readonly to: ServerId;
  /** The term of the message that announced the snapshot (R23). */
  readonly term: number;
  readonly transfer: number;
  readonly chunk: number;
  readonly chunks: number;
  readonly base: LogBase;
  readonly snapshot: Snapshot;
}

/** The receiver's report that it has the whole snapshot, or that it rejected the snapshot. */
export interface ReportPacket {
  readonly kind: "report";
  readonly from: ServerId;
  readonly to: ServerId;
  readonly transfer: number;
  readonly ok: boolean;
}

export type Packet = CorePacket | ChunkPacket | ReportPacket;
