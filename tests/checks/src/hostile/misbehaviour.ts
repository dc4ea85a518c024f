import type { Scene } from "./scene.js";

/** An outcome taken from the node's metrics, because a client that never reads cannot see its connection close. */
export const CUT_BY_NODE = "cut, says the node";

/** One way in which a client can misbehave. */
export interface Misbehaviour {
  readonly name: string;
  /** A description of the traffic, for the report. */
  readonly sends: string;
  /** The line that the node must log. It is null if the node should simply answer the requests. */
  readonly logLine: RegExp | null;
  /** The outcomes that must each occur at least once. */
  readonly mustSee: readonly string[];
  /** The minimum time limit that this misbehaviour needs. It may finish sooner. */
  readonly secondsMin?: number;
  readonly run: (scene: Scene) => Promise<void>;
}
