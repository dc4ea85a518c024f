// This entry point serves only packages/console. It is not part of the public interface.
export { UNKNOWN_HOST, hostOf, isOwnHost } from "./net/own-host.js";
export { refusalOf } from "./service/refusals.js";
export { formatHostPort, isLoopback } from "./settings/host-port.js";
export { openFilesMax, withinFiles } from "./settings/file-limit.js";
export { addressLimits, commandLimits } from "./settings/limits.js";
