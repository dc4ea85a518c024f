import { serverStream, service, unary } from "../method.js";
import { enumOf, message, string } from "../schema.js";

export const SERVING_STATUS = { UNKNOWN: 0, SERVING: 1, NOT_SERVING: 2, SERVICE_UNKNOWN: 3 } as const;

export const HealthCheckRequest = message({ service: string(1) });

export const HealthCheckResponse = message({ status: enumOf(1, SERVING_STATUS) });

export const Health = service("grpc.health.v1.Health", {
  Check: unary(HealthCheckRequest, HealthCheckResponse),
  Watch: serverStream(HealthCheckRequest, HealthCheckResponse),
});
