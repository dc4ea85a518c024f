// The node needs these from the store. They are no part of the public interface, and may change in any version.
export { STAMPED_FORMAT as STORE_FORMAT } from "./checkpoint/checkpoint-file.js";
export { isCopyChunk } from "./copy/copy-chunk.js";
export type { CopyReader } from "./copy/copy-reader.js";
export { CopyWriter } from "./copy/copy-writer.js";
export { verifyIfMarked } from "./copy/verify-copy.js";
export { hasPassed } from "./disk/file-system.js";
export { isUnreadable } from "./disk/level-failure.js";
