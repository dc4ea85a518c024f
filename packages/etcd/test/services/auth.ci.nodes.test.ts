import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Auth, Cluster, Election, GrpcClient, KV, Lease, Lock, Maintenance, Watch } from "@raftkv/etcd";
import type { Init, Method } from "@raftkv/etcd";
import { expect } from "chai";
import { Served, bytes, failureOf, prefix } from "../support/served.js";

const DENIED = "7: etcdserver: permission denied";
const NO_LOGIN = "3: etcdserver: user name is empty";
const BAD_TOKEN = "16: etcdserver: invalid auth token";

describe("etcd's Auth service", () => {
  const served = new Served(1);
  let root = "";
  let ann = "";

  const as = (token: string) => (token === "" ? {} : { metadata: { token } });
  const call = <Request, Response>(
    token: string,
    method: Method<Request, Response, "unary">,
    request: NoInfer<Init<Request>>,
  ) => served.client.call(method, request, as(token));
  const tokenOf = async (name: string, password: string): Promise<string> =>
    (await served.client.call(Auth.Authenticate, { name, password })).token;

  /** Adds a user who may read and write (`permType` 2) the keys under "<name>/", and returns the user's token. */
  async function addUser(name: string): Promise<string> {
    await call(root, Auth.UserAdd, { name, password: "secret" });
    await call(root, Auth.RoleAdd, { name });
    await call(root, Auth.RoleGrantPermission, { name, perm: { permType: 2, ...prefix(`${name}/`) } });
    await call(root, Auth.UserGrantRole, { user: name, role: name });
    return tokenOf(name, "secret");
  }

  before(async () => {
    await call("", Auth.UserAdd, { name: "root", password: "secret" });
    await call("", Auth.UserGrantRole, { user: "root", role: "root" });
    await call("", Auth.AuthEnable, {});
    root = await tokenOf("root", "secret");
    ann = await addUser("ann");
  });

  it("accepts a token in the token and authorization headers, and at the JSON gateway", async () => {
    const key = bytes("ann/a");
    await call(ann, KV.Put, { key });
    const { count } = await served.client.call(KV.Range, { key }, { metadata: { authorization: ann } });
    expect(count).to.equal(1);
    const post = async (headers: Record<string, string>): Promise<number> => {
      const body = JSON.stringify({ key: key.toString("base64") });
      const response = await fetch(`http://${served.cluster.endpoint("n1")}/v3/kv/range`, {
        method: "POST",
        headers,
        body,
      });
      await response.text();
      return response.status;
    };
    expect([
      await post({ authorization: ann }),
      await post({ authorization: "x" }),
      await post({}),
    ]).to.deep.equal([200, 401, 400]);
    expect(await failureOf(tokenOf("ann", "wrong"))).to.contain("authentication failed");
  });

  it("is enforced by every service: for a missing permission, a missing token and a forged one (A1)", async () => {
    const [key, name] = [bytes("other"), bytes("other")];
    const { ID } = await call(root, Lease.LeaseGrant, { TTL: 600 });
    await call(root, KV.Put, { key, lease: ID });
    const calls: Record<string, (token: string) => Promise<unknown>> = {
      get: (token) => call(token, KV.Range, { key }),
      "half a range": (token) => call(token, KV.Range, { key: bytes("ann/"), range_end: bytes("b") }),
      count: (token) => call(token, KV.Range, { ...prefix("o"), count_only: true }),
      put: (token) => call(token, KV.Put, { key }),
      delete: (token) => call(token, KV.DeleteRange, { key }),
      "reading txn": (token) => call(token, KV.Txn, { failure: [{ request_range: { key } }] }),
      compact: (token) => call(token, KV.Compact, { revision: 1 }),
      "keys of a lease": (token) => call(token, Lease.LeaseTimeToLive, { ID, keys: true }),
      revoke: (token) => call(token, Lease.LeaseRevoke, { ID }),
      defragment: (token) => call(token, Maintenance.Defragment, {}),
      snapshot: (token) => {
        const stream = served.client.open(Maintenance.Snapshot, as(token));
        stream.send({});
        stream.end();
        return stream.next();
      },
      "remove a member": (token) => call(token, Cluster.MemberRemove, { ID: 1 }),
      users: (token) => call(token, Auth.UserList, {}),
    };
    for (const [title, made] of Object.entries(calls)) {
      const failures = await Promise.all([ann, "", "forged"].map((token) => failureOf(made(token))));
      expect(failures, title).to.deep.equal([DENIED, NO_LOGIN, BAD_TOKEN]);
    }
    expect(await failureOf(call(ann, Lock.Lock, { name }))).to.contain("permission denied");
    expect(await failureOf(call(ann, Election.Leader, { name }))).to.contain("permission denied");
    await call(ann, Lock.Unlock, await call(ann, Lock.Lock, { name: bytes("ann/lock") }));
    expect((await call(ann, KV.Range, prefix("ann/lock"))).count).to.equal(0);
  });

  it("keeps a lease alive only while the login lasts", async () => {
    const token = await addUser("holder");
    const { ID } = await call(token, Lease.LeaseGrant, { TTL: 600 });
    const stream = served.client.open(Lease.LeaseKeepAlive, as(token));
    stream.send({ ID });
    expect(await stream.next()).to.include({ TTL: 600 });
    await call(root, Auth.UserDelete, { name: "holder" });
    stream.send({ ID });
    expect(await failureOf(stream.next())).to.equal(NO_LOGIN);
    expect(await failureOf(call(token, Lease.LeaseLeases, {}))).to.equal(BAD_TOKEN);
  });

  it("cancels a watch without permission, and ends the stream when its token becomes invalid", async () => {
    const stream = served.client.open(Watch.Watch, as(await addUser("watcher")));
    const perm = { permType: 0, key: bytes("lent") };
    await call(root, Auth.RoleGrantPermission, { name: "watcher", perm });
    for (const key of ["other", "lent", "watcher/a"]) stream.send({ create_request: { key: bytes(key) } });
    const cancel_reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    expect(await stream.next()).to.include({ watch_id: -1, canceled: true, cancel_reason });
    for (const watch_id of [0, 1]) expect(await stream.next()).to.include({ watch_id, created: true });
    await call(root, Auth.UserChangePassword, { name: "watcher", password: "another" });
    expect(await failureOf(stream.next())).to.match(/^14: /);
  });
});

describe("a client with root's certificate", () => {
  const pem = (name: string): string =>
    fileURLToPath(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));
  const files = { certFile: pem("server"), keyFile: pem("server-key"), trustedCaFile: pem("ca") };
  const served = new Served(1, { ...files, clientCertAuth: true });

  it("cannot watch with an invalid token (A5)", async () => {
    const [ca, cert, key] = ["ca", "client", "client-key"].map((name) => readFileSync(pem(name)));
    const client = new GrpcClient(`https://${served.cluster.endpoint("n1")}`, { ca, cert, key });
    try {
      for (const name of ["root", "raftkv test client"]) {
        await client.call(Auth.UserAdd, { name, password: "secret" });
        await client.call(Auth.UserGrantRole, { user: name, role: "root" });
      }
      await client.call(Auth.AuthEnable, {});
      const isCanceled = async (metadata: Record<string, string>): Promise<boolean | undefined> => {
        const stream = client.open(Watch.Watch, { metadata });
        stream.send({ create_request: { key: bytes("key") } });
        return (await stream.next())?.canceled;
      };
      expect([await isCanceled({}), await isCanceled({ token: "ended" })]).to.deep.equal([false, true]);
    } finally {
      client.close();
    }
  });
});

describe("a token of etcd's API", () => {
  const served = new Served(2);

  it("is accepted by a member that did not issue it", async () => {
    const [one, other, login] = [served.at("n1"), served.at("n2"), { name: "root", password: "secret" }];
    await one.call(Auth.UserAdd, login);
    await one.call(Auth.UserGrantRole, { user: "root", role: "root" });
    await one.call(Auth.AuthEnable, {});
    const { token } = await one.call(Auth.Authenticate, login);
    await served.cluster.settled();
    const put = (metadata: Record<string, string>) =>
      failureOf(other.call(KV.Put, { key: bytes("a") }, { metadata }));
    expect(await put({})).to.equal(NO_LOGIN);
    expect(await put({ token })).to.equal("0: it succeeded");
  });
});
