// These TCP proxies break connections on purpose, for test clusters and for chaos.
export * from "./listener.js";
export * from "./link.js";
