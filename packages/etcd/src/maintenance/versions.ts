/** The version of etcd whose API is served. Clients choose features by it: Kubernetes turns some off below 3.5.13. */
export const VERSIONS = { etcdserver: "3.6.5", etcdcluster: "3.6.0", storage: "3.6.0" } as const;
