import { expect } from "chai";
import { httpGet } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { Protocol } from "@raftkv/node";
import { toyProtocol } from "../support/toy-protocol.js";

describe("a protocol that is added without a change to the node", () => {
  let cluster: LocalNodes;
  let leader: string;
  let follower: string;

  /** A second protocol with a single HTTP page. It shows that a node can host several protocols. */
  function spy(): Protocol {
    return { handler: { serveHttp: ({ url }, response) => url === "/spy" && Boolean(response.end("here")) } };
  }

  /** Sends a GET, or a PUT if there is a body. `user` has the form "name:password". */
  function ask(node: string, path: string, user?: string, body?: string): Promise<Response> {
    const headers = user === undefined ? {} : { authorization: `Basic ${btoa(user)}` };
    const init = body === undefined ? {} : { method: "PUT", body };
    return fetch(`http://${cluster.endpoint(node)}/toy/${path}`, { headers, ...init });
  }

  async function answer(...request: Parameters<typeof ask>): Promise<string> {
    const response = await ask(...request);
    return `${response.status} ${await response.text()}`.trim();
  }

  beforeEach(async () => {
    cluster = await startCluster({ settings: { passwordCost: 2 }, parts: { protocols: [toyProtocol, spy] } });
    leader = (await cluster.leader()).name;
    follower = leader === "n1" ? "n2" : "n1";
  });

  it("gets, puts and watches at any member, within each user's permissions (A2)", async () => {
    expect((await httpGet(cluster.endpoint(leader), "/spy")).body).to.equal("here");
    expect(await answer(follower, "secret")).to.equal("404");
    expect(await answer(follower, "secret", undefined, "s")).to.equal("204");
    const admin = await cluster.connect();
    await admin.auth.addUser("root", "root-pw");
    await admin.auth.grant("root", "root");
    await admin.auth.addRole("app");
    await admin.auth.allow("app", "readwrite", { prefix: "app/" });
    await admin.auth.addUser("ann", "ann-pw");
    await admin.auth.grant("ann", "app");
    await admin.auth.enable();
    const ann = "ann:ann-pw";

    // Ann must log in, and may use only the keys under app/.
    expect(await answer(follower, "app/k")).to.equal("401 UNAUTHENTICATED");
    expect(await answer(follower, "app/k", "ann:wrong")).to.equal("401 LOGIN_FAILED");
    for (const request of [
      ["secret", ann],
      ["secret?watch", ann],
      ["secret", ann, "x"],
    ] as const)
      expect(await answer(follower, request[0], request[1], request[2])).to.equal("403 PERMISSION_DENIED");

    // Her watch sees the writes at both members, and ends when she loses her role.
    const watch = await ask(follower, "app/k?watch", ann);
    expect(await answer(follower, "app/k", ann, "1")).to.equal("204");
    expect(await answer(leader, "app/k", ann)).to.equal("200 1");
    expect(await answer(leader, "app/k", ann, "2")).to.equal("204");
    expect(await answer(follower, "app/k", ann)).to.equal("200 2");
    const root = await cluster.connect({ user: "root", password: "root-pw" });
    await root.auth.revoke("ann", "app");
    await root.put("app/k", "3");
    expect(await watch.text()).to.equal("put 1\nput 2\nPERMISSION_DENIED\n");
  });
});
