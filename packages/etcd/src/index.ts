export * from "./wire/index.js";
export { duplexRoute, route } from "./grpc/call.js";
export type { Call, Connection, RequestListener, Route } from "./grpc/call.js";
export { STATUS, StatusError } from "./grpc/status.js";
export type { Status } from "./grpc/status.js";
export { EtcdServer } from "./grpc/server.js";
export { etcdApi } from "./api/etcd-api.js";
export { GrpcClient, GrpcStream } from "./client/grpc-client.js";
export type { CallOptions } from "./client/grpc-client.js";
