import type { NodeStatus } from "@raftkv/node";
import { PATIENCE_MS } from "@raftkv/kit";

/** It is always safe to send this login: it is harmless while authentication is off, and 0.1.0 ignores it. */
export const ROOT_LOGIN = { user: "root", password: "root's pässword" } as const;

const AUTHORIZATION = `Basic ${Buffer.from(`${ROOT_LOGIN.user}:${ROOT_LOGIN.password}`).toString("base64")}`;

/** Fetches a node's status as root, the only user who can see hashes when authentication is on. */
export async function statusOf(endpoint: string, query = ""): Promise<NodeStatus> {
  const response = await fetch(`http://${endpoint}/v1/status${query}`, {
    headers: { authorization: AUTHORIZATION, connection: "close" },
    signal: AbortSignal.timeout(PATIENCE_MS),
  });
  if (!response.ok) throw new Error(`${endpoint} answers ${response.status}: ${await response.text()}`);
  return (await response.json()) as NodeStatus;
}

/** Makes one of the console's calls, and returns its result or its refusal. */
export async function askConsole<Result>(
  endpoint: string,
  name: string,
  given: object,
  ticket?: string | null,
) {
  const response = await fetch(`http://${endpoint}/console/api/${name}`, {
    method: "POST",
    headers: {
      "content-type": "application/json",
      connection: "close",
      ...(ticket ? { "raftkv-ticket": ticket } : {}),
    },
    body: JSON.stringify(given),
    signal: AbortSignal.timeout(PATIENCE_MS),
  });
  return (await response.json()) as Result;
}

/** Returns the error code that a request fails with. */
export function codeOf(request: Promise<unknown>): Promise<unknown> {
  return request.then(
    () => "no error",
    (error: unknown) => (error as { code?: unknown }).code,
  );
}
