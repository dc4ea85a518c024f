import { Auth, Lease } from "@raftkv/etcd";
import { expect } from "chai";
import { Served, failureOf } from "../support/served.js";

describe("LeaseKeepAlive streams that were opened while authentication was off (A2)", () => {
  const served = new Served(1);

  it("continue when it is enabled if they carry a token, and fail otherwise", async () => {
    const { client } = served;
    const login = { name: "root", password: "secret" };
    await client.call(Auth.UserAdd, login);
    await client.call(Auth.UserGrantRole, { user: "root", role: "root" });
    const { ID } = await client.call(Lease.LeaseGrant, { TTL: 600 });
    await client.call(Auth.AuthEnable, {});
    const asRoot = { metadata: { token: (await client.call(Auth.Authenticate, login)).token } };
    await client.call(Auth.AuthDisable, {}, asRoot);
    const streams = [asRoot, {}, asRoot].map((options) => client.open(Lease.LeaseKeepAlive, options));
    const renewAll = (): Promise<string[]> => {
      for (const stream of streams) stream.send({ ID });
      return Promise.all(streams.map((stream) => failureOf(stream.next())));
    };
    const fine = "0: it succeeded";
    expect(await renewAll()).to.deep.equal([fine, fine, fine]);
    await client.call(Auth.AuthEnable, {});
    expect(await renewAll()).to.deep.equal([fine, "3: etcdserver: user name is empty", fine]);
  });
});
