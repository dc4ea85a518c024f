// The exports that only the simulator uses. They are not part of the public API.
export { CliError } from "./base/errors.js";
export { environmentsOf } from "./config/environments.js";
export { Restarter } from "./config/fleet/restarter.js";
export type { Program } from "./config/fleet/restarter.js";
export { awaitRollout, revisionOf, wayBack } from "./config/fleet/rollout.js";
export type { Rollout } from "./config/fleet/rollout.js";
