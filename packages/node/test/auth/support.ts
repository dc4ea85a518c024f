import { until } from "@raftkv/kit";
import { REPLY_ERROR, authChangeRequest, loginRequest } from "@raftkv/protocol";
import { prefixRange } from "@raftkv/base";
import type { AuthChange, KeyRange, LoginProof, Reply } from "@raftkv/protocol";
import { RawClient } from "../support/raw-client.js";

export const DATA = prefixRange(Buffer.from("d/"));

export const passwordOf = (name: string): Buffer => Buffer.from(`${name}'s pässword`);

/** The code of a refusal, or "ok". */
export function outcome(reply: Reply): string {
  return reply.op === REPLY_ERROR ? reply.code : "ok";
}

/** Logs in, and retries while the node answers UNAVAILABLE. */
export function logIn(client: RawClient, proof: LoginProof): Promise<Reply> {
  return until("the login is answered", async () => {
    const reply = await client.one(loginRequest(1, 0, proof));
    return outcome(reply) === "UNAVAILABLE" ? null : reply;
  });
}

export async function loggedIn(
  endpoint: string,
  name: string,
  password = passwordOf(name),
): Promise<RawClient> {
  const client = await RawClient.greeted(endpoint);
  await logIn(client, { kind: "password", name, password });
  return client;
}

/** These changes add a user with a role of the same name, which may read and write `range`. */
export function adding(name: string, range: KeyRange | null): AuthChange[] {
  return [
    { kind: "userAdd", name, password: passwordOf(name) },
    { kind: "roleAdd", name },
    { kind: "userGrant", name, role: name },
    ...(range === null
      ? []
      : [{ kind: "roleAllow", name, permission: { access: "readwrite", range } } as const]),
  ];
}

export async function change(client: RawClient, ...changes: AuthChange[]): Promise<void> {
  for (const wanted of changes) {
    const reply = await until("the log has format 6", async () => {
      const one = await client.one(authChangeRequest(1, 0, wanted));
      return ["UNAVAILABLE", "NOT_UPGRADED"].includes(outcome(one)) ? null : one;
    });
    if (reply.op === REPLY_ERROR) throw new Error(`${wanted.kind}: ${reply.message}`);
  }
}
