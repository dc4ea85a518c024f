// This entry point serves only packages/console. It is not part of the public interface.
export { hostOf, isOwnHost } from "./net/own-host.js";
export { refusalOf } from "./service/refusals.js";
export { isLoopback } from "./settings/host-port.js";
