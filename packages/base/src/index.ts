export * from "./bytes.js";
export * from "./key-range.js";
export * from "./queue-keys.js";
export * from "./simulation.js";
export * from "./sizes.js";
export * from "./text.js";
export * from "./varint.js";
