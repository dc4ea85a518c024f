/** The etcd versions that we report. They matter to clients: Kubernetes disables some features below 3.5.13. */
export const VERSIONS = { etcdserver: "3.6.5", etcdcluster: "3.6.0", storage: "3.6.0" } as const;
