// This module is `raftkv/adapters`. No adapter imports its library, so the package depends on none of them.
export type { AdapterOptions } from "./adapters/common.js";
export { cronCoordinator, type CronCoordinator } from "./adapters/cron-coordinator.js";
export { fastifyRateLimitStore } from "./adapters/fastify-rate-limit-store.js";
export { keyvStore, type KeyvStore } from "./adapters/keyv-store.js";
export { rateLimitStore, type RateLimitStore } from "./adapters/rate-limit-store.js";
export { sessionStore, type SessionStore, type SessionStoreOptions } from "./adapters/session-store.js";
