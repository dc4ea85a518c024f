import { etcd, etcdLoader, missingForEtcdLoader } from "./etcd.js";
import type { Side } from "./side.js";

/**
 * Returns the side with etcd's Go client as its loader, which spreads its calls over all endpoints. A side without
 * etcd's API is returned unchanged.
 */
export function throughEtcdApi(side: Side): Side {
  if (side.name !== "raftkv" && side.name !== "etcd") return side;
  return {
    ...side,
    title: side.name === "raftkv" ? "raftkv by gRPC" : side.title,
    can: (job) => etcd.can(job),
    missing: () => side.missing() ?? missingForEtcdLoader(),
    prepare: () => etcd.prepare(),
    start: async (options) => {
      const running = await side.start(options);
      const loaderOf = (names: readonly string[]) => etcdLoader(names.map((name) => running.address(name)));
      return { ...running, loaderOf, loader: loaderOf([...running.pids().keys()]) };
    },
  };
}
