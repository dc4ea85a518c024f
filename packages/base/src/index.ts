export * from "./bytes.js";
export * from "./key-range.js";
export * from "./varint.js";
