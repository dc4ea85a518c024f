// This entry point serves raftkv's other packages. It is outside the compatibility promises, and may change at any time.
export { COMMAND_KINDS } from "./command/command-kinds.js";
