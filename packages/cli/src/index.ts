// The command is `bin/raftkv.cjs`. These exports serve the tests and the simulator, and are not a public API.
export { EXIT } from "@raftkv/base/command";
export { environmentsOf } from "./config/environments.js";
export { Restarter } from "./config/fleet/restarter.js";
export type { Program } from "./config/fleet/restarter.js";
export { awaitRollout, revisionOf, wayBack } from "./config/fleet/rollout.js";
export type { Rollout } from "./config/fleet/rollout.js";
