import type { Client } from "@raftkv/client";
import type { Cluster } from "@raftkv/kit/cluster";
import type { ArgumentsOf, ResultOf } from "../../dist/call.js";
import type { CALLS } from "../../dist/calls/calls.js";

export const PASSWORD = "correct horse";

export type Answer<Name extends keyof typeof CALLS> = ResultOf<(typeof CALLS)[Name]>;
export type Caller = <Name extends keyof typeof CALLS>(
  name: Name,
  given: ArgumentsOf<(typeof CALLS)[Name]>,
) => Promise<Answer<Name>>;

/** Returns a function that makes the page's calls without a browser. A refusal is thrown with its code. */
export async function visit(cluster: Cluster, { node = "n1", user = "" } = {}): Promise<Caller> {
  const headers: Record<string, string> = { "content-type": "application/json" };
  const call: Caller = async (name, given) => {
    const url = `http://${cluster.endpoint(node)}/console/api/${name}`;
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(given) });
    const body = await response.json();
    if (!response.ok) throw new Error((body as { code: string }).code);
    return body as never;
  };
  if (user !== "")
    headers["raftkv-ticket"] = (await call("login", { user, password: PASSWORD })).ticket ?? "";
  return call;
}

export function codeOf(answer: Promise<unknown>): Promise<string> {
  return answer.then(
    () => "no refusal",
    (error: Error) => error.message,
  );
}

/** Turns users on. The user ann may read and write `team/`, and may only read `public/` and the key `motd`. */
export async function addAnn({ auth }: Client): Promise<void> {
  await Promise.all([auth.addUser("root", PASSWORD), auth.addUser("ann", PASSWORD), auth.addRole("team")]);
  await auth.addRole("hidden-role");
  await auth.allow("team", "readwrite", { prefix: "team/" });
  await auth.allow("team", "read", { prefix: "public/" });
  await auth.allow("team", "read", "motd");
  await auth.grant("ann", "team");
  await auth.grant("root", "root");
  await auth.enable();
}
