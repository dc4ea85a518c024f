// `raftkv bench` runs the same checked load as chaos does.
export * from "./disk-budget.js";
export * from "./load.js";
export * from "./meter.js";
export * from "./registers.js";
