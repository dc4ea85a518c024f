import { requireSupportedPlatform } from "raft-ts/internal/file-lock";

export { requireSupportedPlatform, tryLock } from "raft-ts/internal/file-lock";

let hasWarned = false;

/** Refuses a platform on which no node can run, and warns once of one on which a node runs only in part. */
export function checkPlatform(): void {
  requireSupportedPlatform();
  if (hasWarned || !("bun" in process.versions)) return;
  hasWarned = true;
  const faults = "a node drops the gRPC calls of etcd's clients, and a test cluster may elect no leader";
  process.emitWarning(`under Bun, ${faults}: run nodes with Node.js`, { code: "UNSUPPORTED_PLATFORM" });
}
