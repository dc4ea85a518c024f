import type { MessageType } from "./schema.js";

export type MethodKind = "unary" | "serverStream" | "duplex";

export interface Method<Request = unknown, Response = unknown, Kind extends MethodKind = MethodKind> {
  readonly kind: Kind;
  /** The gRPC path, such as `/etcdserverpb.KV/Put`. */
  readonly path: string;
  /** The gateway paths, relative to `/v3/`. */
  readonly jsonPaths: readonly string[];
  readonly request: MessageType<Request>;
  readonly response: MessageType<Response>;
}

/** Returns a function that declares a method of this kind. The method's `path` stays empty until `service` sets it. */
function methodOf<Kind extends MethodKind>(kind: Kind) {
  return <Request, Response>(
    request: MessageType<Request>,
    response: MessageType<Response>,
    ...jsonPaths: string[]
  ): Method<Request, Response, Kind> => ({ kind, path: "", jsonPaths, request, response });
}

export const unary = methodOf("unary");
export const serverStream = methodOf("serverStream");
export const duplex = methodOf("duplex");

/** Declares a gRPC service, and gives each method its path, which consists of the service's name and the method's. */
export function service<Methods extends Record<string, Method>>(name: string, methods: Methods): Methods {
  const entries = Object.entries(methods).map(([key, method]) => [
    key,
    { ...method, path: `/${name}/${key}` },
  ]);
  return Object.fromEntries(entries) as Methods;
}
