// The helpers that the web console imports. 0.3.0 released this entry point, so its names stay. New names go into
// internal.ts.
export { UNKNOWN_HOST, hostOf, isOwnHost } from "./net/own-host.js";
export { refusalOf } from "./service/refusals.js";
export { formatHostPort, isLoopback } from "./settings/host-port.js";
export { openFilesMax, withinFiles } from "./settings/file-limit.js";
export { addressLimits, commandLimits } from "./settings/limits.js";
