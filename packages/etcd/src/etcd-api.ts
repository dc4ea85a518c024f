import type { Protocol, Service } from "@raftkv/node";
import { authRoutes } from "./auth/auth-service.js";
import { guardLogin } from "./auth/login-gate.js";
import { clusterRoutes } from "./cluster/cluster-service.js";
import { concurrencyRoutes } from "./concurrency/concurrency-service.js";
import { EarlyConnections } from "./grpc/early-connections.js";
import { EtcdServer } from "./grpc/server.js";
import { kvRoutes } from "./kv/kv-service.js";
import { leaseRoutes } from "./lease/lease-service.js";
import { HealthProbe } from "./maintenance/health.js";
import { maintenanceRoutes } from "./maintenance/maintenance-service.js";
import { Probes } from "./maintenance/probes.js";
import { VERSIONS } from "./maintenance/versions.js";
import { WatchService } from "./watch/watch-service.js";
import { Gate } from "./gate.js";
import { LocalMember } from "./api/local-member.js";

const DISABLED = { leaderChanged() {}, tick() {}, flush() {} };

/** Serves etcd's v3 API. Pass it to a node in `protocols`. */
export function etcdApi(node: Service): Protocol {
  if (node.options.etcdApi === "off") return DISABLED;
  const member = new LocalMember(node);
  const gate = new Gate(member);
  const watches = new WatchService(member);
  const healthProbe = new HealthProbe(member);
  const kubernetesProbes = new Probes(member, healthProbe);
  const routes = [
    ...kvRoutes(member),
    ...watches.routes,
    ...leaseRoutes(member),
    ...clusterRoutes(member),
    ...maintenanceRoutes(member),
    ...concurrencyRoutes(member),
    ...authRoutes(member),
  ];
  const early = new EarlyConnections(node.options.requestTimeoutMs);
  const server = new EtcdServer({
    early,
    // A call passes the gate's leader and learner checks, and then the login check. gRPC health calls skip both.
    routes: [...routes.map((route) => gate.guard(guardLogin(member, route))), ...healthProbe.routes()],
    versions: () => VERSIONS,
    health: (query) => healthProbe.whyUnhealthy(query),
    probe: (path, query) => kubernetesProbes.answer(path, query),
    options: node.options,
    logger: node.logger,
  });
  return {
    handler: server,
    leaderChanged: () => gate.leaderChanged(),
    tick(nowMs) {
      gate.tick(nowMs);
      healthProbe.tick(nowMs);
      watches.tick(nowMs);
      if (member.condition.calls !== "later") early.release();
    },
    // The node calls this after each batch of applied entries, so that their responses and events are sent together.
    flush() {
      watches.applied();
      server.flush();
    },
  };
}
