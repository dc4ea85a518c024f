import type { MemberInfo } from "@raftkv/protocol";
import type { NodeStatus } from "../status.js";

/** The requests of this member's own clients in one second. A forwarded write counts only where its client is. */
export interface Sample {
  /** Seconds since 1970. */
  readonly second: number;
  /** All reads, including the serializable ones, which `readTimes` does not count. */
  readonly reads: number;
  /** The number of answered writes in each bucket of `Vitals.boundsMs`. Trailing zeros are left out. */
  readonly writeTimes: readonly number[];
  /** The same for the time that linearizable reads waited for their confirmation. */
  readonly readTimes: readonly number[];
}

/** A notable event on a member's timeline. */
export interface Mark {
  readonly second: number;
  readonly kind: "start" | "election" | "snapshot" | "alarm";
  /** Every member that sees an election describes it with the same text. */
  readonly text: string;
}

/** One member's report on itself. Its texts do not reveal stored keys (A3). */
export interface Vitals {
  readonly status: NodeStatus;
  /** Why the member does not serve, or null if it does. */
  readonly whyNotServing: string | null;
  /** The members as this one knows them. Only the leader knows their lag. */
  readonly members: readonly MemberInfo[];
  readonly memoryBytes: number;
  /** Null while the member does not serve. */
  readonly logBytes: number | null;
  /** True if the disk is so nearly full that the member has begun to delete optional data. */
  readonly isDiskLow: boolean;
  /** The expiry of each address's certificate in milliseconds since 1970, or null without TLS. */
  readonly certificatesEndMs: { readonly client: number | null; readonly peer: number | null };
  /** The upper bounds of the samples' buckets. One more bucket holds all longer durations. */
  readonly boundsMs: readonly number[];
  /** Oldest first. A second without requests has no sample. */
  readonly samples: readonly Sample[];
  /** The marks of the last ten minutes, oldest first. */
  readonly marks: readonly Mark[];
}

export type MemberVitals = { readonly name: string } & (
  | {
      readonly state: "answered";
      /** The seconds of its samples and marks are on the asking node's clock. */
      readonly vitals: Vitals;
      /** How far the member's wall clock is certainly ahead of the asking node's. Negative if it is behind. */
      readonly clockAheadMs: number;
    }
  /** The member is connected, but it did not answer in time. */
  | { readonly state: "late" }
  /** `reason` is the last error of the connection to the member, if there was one. */
  | { readonly state: "unreachable"; readonly reason: string | null }
);
