import type { Knob } from "./knob.js";

/** These settings limit the writes that a member passes on to the leader. */
export const FORWARD_KNOBS = {} as const satisfies Readonly<Record<string, Knob>>;
