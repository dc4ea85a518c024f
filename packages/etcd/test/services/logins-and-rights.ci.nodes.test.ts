import type { Client } from "@raftkv/client";
import { Auth, GrpcClient, KV, Lease, Maintenance, Watch, etcdApi } from "@raftkv/etcd";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { Cluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { bytes, failureOf, prefix } from "../support/served.js";

const FINE = "0: it succeeded";
const DENIED = "7: etcdserver: permission denied";
const ALL_KEYS = { key: bytes("\0"), range_end: bytes("\0") };

describe("users at a follower, in both protocols and at the gateway", () => {
  let cluster: Cluster;
  let follower: string;
  let grpc: GrpcClient;
  let admin: Client;
  let root: { metadata: { token: string } };
  let ann: typeof root;

  const logIn = async (name: string, password: string | Buffer) => ({
    metadata: { token: (await grpc.call(Auth.Authenticate, { name, password })).token },
  });

  /** The body's characters are sent as bytes, so that it can be something else than UTF-8. */
  async function post(path: string, body: string, { metadata } = root): Promise<string> {
    const headers = { authorization: metadata.token };
    const response = await fetch(`http://${follower}/v3/${path}`, {
      method: "POST",
      headers,
      body: bytes(body),
    });
    return `${response.status} ${await response.text()}`;
  }

  async function addUser(name: string): Promise<typeof root> {
    await admin.auth.addUser(name, "secret");
    await admin.auth.addRole(name);
    await admin.auth.allow(name, "readwrite", { prefix: `${name}/` });
    await admin.auth.grant(name, name);
    return logIn(name, "secret");
  }

  before(async () => {
    cluster = await startCluster({
      nodes: 2,
      settings: { passwordCost: 2 },
      parts: { protocols: [etcdApi] },
    });
    follower = cluster.endpoint((await cluster.settled()).name === "n1" ? "n2" : "n1");
    grpc = new GrpcClient(`http://${follower}`);
    closeWithTest(grpc);
    await grpc.call(Auth.UserAdd, { name: "root", password: "secret" });
    await grpc.call(Auth.UserGrantRole, { user: "root", role: "root" });
    await grpc.call(Auth.AuthEnable, {});
    admin = await cluster.connect({ user: "root", password: "secret" });
    [root, ann] = [await logIn("root", "secret"), await addUser("ann")];
  });

  it("cannot be given an empty password, and keep their old one", async () => {
    for (const password of ["", "\0", "\0\0\0"]) {
      const refused = /^3: raftkv: the password (is empty|has only zero bytes)/;
      expect(await failureOf(grpc.call(Auth.UserAdd, { name: "new", password }, root))).to.match(refused);
      expect(await failureOf(grpc.call(Auth.UserChangePassword, { name: "root", password }, root))).to.match(
        refused,
      );
      expect(await admin.auth.setPassword("ann", password).catch((error: unknown) => error)).to.include({
        code: "INVALID_ARGUMENT",
      });
    }
    expect(await post("auth/user/changepw", '{"name":"ann","password":null}')).to.match(/^400 .*is empty/);
    await Promise.all(["root", "ann"].map((name) => logIn(name, "secret")));
  });

  it("log in only with the exact bytes of their password", async () => {
    const name = "latin";
    await grpc.call(Auth.UserAdd, { name, password: bytes("caf\xe9") }, root);
    const own = await cluster.connect({ user: name, password: bytes("caf\xe9") });
    expect(await own.auth.whoami()).to.equal(name);
    await logIn(name, bytes("caf\xe9"));
    for (const wrong of [bytes("caf\xe8"), bytes("caf\xe9\0"), "caf\uFFFD", "café"])
      expect(await failureOf(logIn(name, wrong))).to.contain("authentication failed");
  });

  it("cannot use a password that is invalid UTF-8 in JSON, and no error quotes a password", async () => {
    const withPassword = (password: string): string => `{"name":"json","password":${password}}`;
    expect(await post("auth/user/add", withPassword('"a\xef\xbf\xbd"'))).to.match(/^200/);
    expect(await post("auth/authenticate", withPassword('"a\\ufffd"'))).to.match(/^200/);
    for (const broken of ['"a\xff"', '"a\\ud800"', '"a\\udfff"'].map(withPassword)) {
      expect(await post("auth/authenticate", broken)).to.contain("authentication failed");
      expect(await post("auth/user/changepw", broken)).to.match(/^400 .*UTF-8/);
    }
    expect(await post("auth/authenticate", withPassword("314159")))
      .to.match(/^400/)
      .and.not.contain("314159");
  });

  it("cannot renew a lease with a key that they may not write, but renew their own beside it (A4)", async () => {
    const leaseWith = async (key: string) => {
      const { ID } = await grpc.call(Lease.LeaseGrant, { TTL: 600 }, root);
      await grpc.call(KV.Put, { key: bytes(key), lease: ID }, root);
      return ID;
    };
    const [own, foreign] = [await leaseWith("ann/lock"), await leaseWith("other/lock")];
    const renewals = [own, foreign, own].map((ID) => {
      const stream = grpc.open(Lease.LeaseKeepAlive, ann);
      stream.send({ ID });
      return failureOf(stream.next());
    });
    expect(await Promise.all(renewals)).to.deep.equal([FINE, DENIED, FINE]);
    // These keep-alives need more than one batch. The denial ends the stream only after the others are answered.
    const shared = grpc.open(Lease.LeaseKeepAlive, ann);
    for (const ID of [foreign, ...Array.from({ length: 200 }, () => own)]) shared.send({ ID });
    for (let answers = 0; answers < 200; answers += 1)
      expect(await shared.next()).to.include({ ID: own, TTL: 600 });
    expect(await failureOf(shared.next())).to.equal(DENIED);
    expect(await post("lease/keepalive", `{"ID":${foreign}}`, ann)).to.contain("permission denied");
    const client = await cluster.connect({ user: "ann", password: "secret" });
    expect(await client.attachLease(Number(foreign)).catch((error: unknown) => error)).to.include({
      code: "PERMISSION_DENIED",
    });
    await client.attachLease(Number(own));
  });

  it("may read the status and the alarms without the root role, but not change an alarm", async () => {
    await grpc.call(Maintenance.Status, {}, ann);
    await grpc.call(Maintenance.Alarm, {}, ann);
    for (const request of [{ action: 1, alarm: 1 }, { action: 2, alarm: 1 }, { action: 1 }])
      expect(await failureOf(grpc.call(Maintenance.Alarm, request, ann))).to.equal(DENIED);
  });

  it("have the same permission on all keys, whichever protocol grants or revokes it", async () => {
    await addUser("wide");
    const client = await cluster.connect({ user: "wide", password: "secret" });
    const shown = async () => (await grpc.call(Auth.RoleGet, { role: "wide" }, root)).perm;
    await grpc.call(Auth.RoleGrantPermission, { name: "wide", perm: { permType: 2, ...ALL_KEYS } }, root);
    await client.put("", "the empty key is one of all");
    await admin.auth.deny("wide", { prefix: "" });
    await admin.auth.allow("wide", "read", { prefix: "" });
    expect((await shown())[0]).to.deep.include(ALL_KEYS);
    await grpc.call(Auth.RoleRevokePermission, { role: "wide", ...ALL_KEYS }, root);
    await admin.auth.allow("wide", "read", "");
    await grpc.call(Auth.RoleRevokePermission, { role: "wide" }, root);
    expect(await shown()).to.deep.equal([{ permType: 2, ...prefix("wide/") }]);
  });

  it("lose a watch stream when its permission is revoked, and get the reason when they resume it", async () => {
    const watcher = await addUser("watcher");
    const watch = () => {
      const stream = grpc.open(Watch.Watch, watcher);
      stream.send({ create_request: prefix("watcher/") });
      return stream;
    };
    const stream = watch();
    expect(await stream.next()).to.include({ created: true, canceled: false });
    await admin.auth.revoke("watcher", "watcher");
    expect(await failureOf(stream.next())).to.match(/^14: .*permission denied/);
    expect((await watch().next())?.cancel_reason).to.contain("permission denied");
  });

  it("keep a token past its expiry while it is in use, until the password changes (A5)", async () => {
    const [used, unused] = [await addUser("busy"), await addUser("idle")];
    const status = (user: typeof root) => post("maintenance/status", "{}", user);
    await grpc.call(Maintenance.Status, {}, used);
    // A token's expiry is a wall-clock time, while its idle time is measured by the monotonic clock.
    const { now } = Date;
    Date.now = () => now() + 2 * 3_600_000;
    try {
      expect(await status(used)).to.match(/^200/);
      expect(await status(unused)).to.match(/^401/);
    } finally {
      Date.now = now;
    }
    await admin.auth.setPassword("busy", "another");
    await until("the token is refused", async () => (await status(used)).startsWith("401"));
  });
});
