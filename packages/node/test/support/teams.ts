import type { Client } from "@raftkv/client";
import type { SimulatedCluster } from "@raftkv/kit/sim";

export const as = (user: string) => ({ user, password: "p" });
export const headersOf = (user: string) => ({
  authorization: `Basic ${Buffer.from(`${user}:p`).toString("base64")}`,
});

/** Turns authentication on, with the users "reports" and "shop", who may use every key. Returns root's client. */
export async function addTeams(cluster: SimulatedCluster): Promise<Client> {
  const root = await cluster.connect(as("root"));
  await root.auth.addRole("team");
  await root.auth.allow("team", "readwrite", { prefix: "" });
  for (const user of ["root", "reports", "shop"]) {
    await root.auth.addUser(user, "p");
    await root.auth.grant(user, user === "root" ? "root" : "team");
  }
  await root.auth.enable({ force: true });
  await cluster.settled();
  return root;
}

/** Returns what a user holds, as one member reports it. */
export async function heldBy(cluster: SimulatedCluster, user: string, member = "n1") {
  const { text } = await cluster.page(member, "/v1/clients", headersOf("root"));
  return (JSON.parse(text) as { holders: Record<string, unknown>[] }).holders.find(
    (row) => row["user"] === user,
  );
}
