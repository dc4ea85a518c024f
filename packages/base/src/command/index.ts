// The `raftkv` command shares these with the launcher and with chaos, which work on its behalf.
export * from "./amounts.js";
export * from "./context.js";
export * from "./errors.js";
export * from "./exit-codes.js";
