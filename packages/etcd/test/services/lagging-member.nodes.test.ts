import { Auth, GrpcClient, KV, Maintenance, Watch, etcdApi } from "@raftkv/etcd";
import { closeWithTest, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { bytes, failureOf } from "../support/served.js";

const BLOCKS = 25_000_000;
const BEHIND = "14: raftkv: this node is behind its leader, and may not know the latest permissions";

describe("a member that hears its leader and gets no entries", () => {
  let cluster: LocalNodes;
  let isFull = false;
  let current: GrpcClient;
  let lagging: GrpcClient;

  before(async () => {
    cluster = await planCluster({ parts: { protocols: [etcdApi] }, settings: { spaceCheckMs: 20 } });
    const statfs = async () => ({ bsize: 4096, blocks: BLOCKS, bavail: isFull ? 0 : BLOCKS });
    cluster.parts.set("n3", { protocols: [etcdApi], statfs });
    await cluster.start();
    current = new GrpcClient(`http://${cluster.endpoint("n1")}`);
    closeWithTest(current);
  });
  beforeEach(async () => {
    await feed();
    lagging = closeWithTest(new GrpcClient(`http://${cluster.endpoint("n3")}`));
  });

  async function feed(): Promise<void> {
    isFull = false;
    await cluster.settled();
  }

  /** A full disk lets appends pass by, while heartbeats are answered (W12). A leader hands over for it. */
  async function starve(): Promise<void> {
    isFull = true;
    await until("n3 is full and follows", async () => {
      const { diskFull, leader } = await cluster.status("n3");
      return diskFull && leader !== null && leader !== "n3";
    });
  }

  it("begins a watch behind the writes that it answered before it was killed (C10)", async () => {
    const key = bytes("restarted");
    await starve();
    const before = await lagging.call(KV.Put, { key, value: bytes("old") });
    await cluster.kill("n3");
    await cluster.launch("n3");
    await until("n3 follows", async () => (await cluster.status("n3")).leader);
    lagging = closeWithTest(new GrpcClient(`http://${cluster.endpoint("n3")}`));
    const stream = lagging.open(Watch.Watch);
    stream.send({ create_request: { key } });
    stream.send({ create_request: { key: bytes("other"), start_revision: 1 } });
    // This call follows on the same connection, so the member has seen the watches by its end.
    await lagging.call(Maintenance.Status, {});
    await feed();
    for (const watch_id of [0, 1]) {
      const created = await stream.next();
      expect(created).to.include({ created: true, watch_id });
      expect(created?.header?.revision).to.equal(before.header?.revision);
    }
    await current.call(KV.Put, { key, value: bytes("new") });
    expect((await stream.next())?.events.map(({ kv }) => String(kv?.value))).to.deep.equal(["new"]);
  });

  it("gives no final denial for what may have been granted meanwhile (A2)", async () => {
    const login = async (name: string) => {
      const { token } = await current.call(Auth.Authenticate, { name, password: "secret" });
      return { metadata: { token } };
    };
    for (const name of ["root", "ann"]) await current.call(Auth.UserAdd, { name, password: "secret" });
    await current.call(Auth.UserGrantRole, { user: "root", role: "root" });
    await current.call(Auth.AuthEnable, {});
    const [root, ann] = [await login("root"), await login("ann")];
    await cluster.settled();
    const watch = async (): Promise<void> => {
      const stream = lagging.open(Watch.Watch, ann);
      stream.send({ create_request: { key: bytes("k") } });
      expect(await stream.next()).to.include({ created: true, canceled: false });
      stream.cancel();
    };
    const asked = () => Promise.all([failureOf(watch()), failureOf(lagging.call(Auth.UserList, {}, ann))]);
    await starve();
    await current.call(Auth.UserGrantRole, { user: "ann", role: "root" }, root);
    expect(await asked()).to.deep.equal([BEHIND, BEHIND]);
    await feed();
    expect(await asked()).to.deep.equal(["0: it succeeded", "0: it succeeded"]);
  });
});
