// A service and its node share one socket. The node writes to it once it listens, and stops when the service's end
// closes. The kernel closes that end however the service dies, so no node is left behind.

/** The descriptor of the socket in the node's process. */
export const CHANNEL_FD = 3;
/** This variable tells `raftkv node start` that it has the socket. */
export const EMBEDDED_VARIABLE = "RAFTKV_EMBEDDED";
