import type { Knob } from "./knob.js";

/** These settings limit what a client of gRPC or the JSON gateway can make a node keep or do (C7). */
export const HTTP2_KNOBS = {} as const satisfies Readonly<Record<string, Knob>>;
