// This module is `raftkv/adapters`. No adapter imports its library, so the package depends on none of them.
export type { AdapterOptions } from "./adapters/common.js";
export { cronCoordinator, type CronCoordinator } from "./adapters/cron-coordinator.js";
export {
  fastifyRateLimitStore,
  type FastifyStore,
  type HitsCallback,
} from "./adapters/fastify-rate-limit-store.js";
export { keyvStore, type KeyvStore } from "./adapters/keyv-store.js";
export { rateLimitStore, type Hits, type Limiter, type RateLimitStore } from "./adapters/rate-limit-store.js";
export {
  sessionStore,
  type Done,
  type FastifySessionStore,
  type SessionData,
  type SessionStore,
  type SessionStoreOptions,
} from "./adapters/session-store.js";
