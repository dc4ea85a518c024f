import { etcd, etcdLoader, missingForEtcdLoader } from "./etcd.js";
import { raftkv } from "./raftkv.js";
import type { RunningSide, Side } from "./side.js";

const TITLE = "raftkv by gRPC";

/** This side is loaded exactly as etcd is: each of etcd's Go clients has one connection, to the leader. */
export const grpc: Side = {
  ...withGoClient(raftkv, async (running) => [await running.leader()]),
  name: "grpc",
  title: TITLE,
};

/** Returns the side with etcd's Go client as its loader, which spreads its calls over all endpoints. */
export function throughEtcdApi(side: Side): Side {
  const title = side.name === "raftkv" ? TITLE : side.title;
  return { ...withGoClient(side, (running) => Promise.resolve([...running.pids().keys()])), title };
}

function withGoClient(side: Side, called: (running: RunningSide) => Promise<string[]>): Side {
  return {
    ...side,
    can: (job) => etcd.can(job),
    missing: () => side.missing() ?? missingForEtcdLoader(),
    prepare: () => etcd.prepare(),
    start: async (options) => {
      const running = await side.start(options);
      const loaderOf = (names: readonly string[]) => etcdLoader(names.map((name) => running.address(name)));
      try {
        return { ...running, loaderOf, loader: loaderOf(await called(running)) };
      } catch (error) {
        await running.stop();
        throw error;
      }
    },
  };
}
