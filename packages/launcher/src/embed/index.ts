// `raftkv/embed` imports only this, which loads no other code.
export * from "./errors.js";
export * from "./types.js";
