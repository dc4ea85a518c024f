import type { Knob } from "./knob.js";

/** These settings limit streams and keys that expire. */
export const STREAM_KNOBS = {} as const satisfies Readonly<Record<string, Knob>>;
