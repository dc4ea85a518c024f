import { expect } from "chai";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { Service } from "@raftkv/node";
import { watchRequest } from "@raftkv/protocol";
import { WATCH } from "../../auth/requests.js";
import { loggedIn, outcome, passwordOf } from "../../auth/support.js";
import { put, write } from "../../support/service-nodes.js";
import { RawClient } from "../../support/raw-client.js";
import { SmallDisk } from "../../support/small-disk.js";

const GIB = 1024 ** 3;
/** The follower gets no entries however long a read waits, so any deadline shows the same. */
const SHORT_MS = 100;
const IDLE = { leaderChanged: () => undefined, tick: () => undefined, flush: () => undefined };

describe("a follower that hears its leader and gets no entries", () => {
  const disk = new SmallDisk(100 * GIB);
  let cluster: LocalNodes;
  let lent: Service;

  before(async () => {
    cluster = await planCluster({ settings: { spaceCheckMs: 20, statusAccess: "root" } });
    const lendTo = (node: Service) => {
      lent = node;
      return IDLE;
    };
    cluster.parts.set("n3", { statfs: disk.statfs, lendTo });
    await cluster.start();
  });
  beforeEach(() => feed());

  async function feed(): Promise<void> {
    disk.freeBytes = disk.totalBytes;
    await cluster.settled();
  }

  /** A full disk lets appends pass by, while heartbeats are answered (W12). A leader hands over for it. */
  async function starve(): Promise<void> {
    disk.freeBytes = 0;
    await until("n3 is full and follows", async () => {
      const { diskFull, leader } = await cluster.status("n3");
      return diskFull && leader !== null && leader !== "n3";
    });
  }

  const connection = () => lent.connect({ unsentBytes: 0, onFull: () => undefined });

  /** Gives the value that a serializable read finds, or the code of its refusal. */
  function ownValue(key: string, deadlineMs: number): Promise<string> {
    return new Promise((resolve) => {
      connection().read({
        linearizable: false,
        deadlineMs,
        isLarge: false,
        run({ store }) {
          resolve(String(Buffer.from(store.get(Buffer.from(key))?.value ?? [])));
          return 0;
        },
        refused: ({ code }) => resolve(code),
      });
    });
  }

  async function answeredAndNotApplied(key: string): Promise<void> {
    await write(connection(), put(key, "old"));
    await cluster.settled();
    await starve();
    await write(connection(), put(key, "new"));
  }

  it("refuses a read whose time is over before it has a write that it answered (C10)", async () => {
    await write(connection(), put("late", "old"));
    await cluster.settled();
    await starve();
    const reader = connection();
    const read = (isLarge: boolean, deadlineMs: number) =>
      new Promise<string>((resolve) => {
        const run = (): number => (resolve("served"), 0);
        reader.read({ linearizable: false, deadlineMs, isLarge, run, refused: ({ code }) => resolve(code) });
      });
    // The first read of a connection is deferred, and would be refused there.
    expect(await read(false, PATIENCE_MS)).to.equal("served");
    await write(reader, put("late", "new"));
    const patient = ownValue("late", PATIENCE_MS);
    expect([await read(false, SHORT_MS), await read(true, SHORT_MS)]).to.deep.equal(["TIMEOUT", "TIMEOUT"]);
    await feed();
    expect(await patient).to.equal("new");
  });

  it("saves no snapshot without a write that it answered (C10)", async () => {
    await answeredAndNotApplied("saved");
    const revisions: number[] = [];
    const saved = lent.saveSnapshot(async () => void revisions.push(lent.data()?.store.revision ?? 0));
    await ownValue("saved", SHORT_MS);
    expect(revisions).to.deep.equal([]);
    await feed();
    expect(await saved).to.equal(null);
    expect(revisions[0]).to.equal(lent.revision);
  });

  it("shows nothing from before a write that it answered before it was killed (C10, S3)", async () => {
    await answeredAndNotApplied("restarted");
    await cluster.kill("n3");
    await cluster.launch("n3");
    await until("n3 follows", () => lent.leader);
    expect(await ownValue("restarted", SHORT_MS)).to.equal("TIMEOUT");
    const client = await RawClient.greeted(cluster.endpoint("n3"));
    const watch = (watchId: number, deadlineMs: number, fromRevision = 0) =>
      client.one(watchRequest(watchId, deadlineMs, { ...WATCH, watchId, fromRevision }));
    expect(outcome(await watch(1, SHORT_MS))).to.equal("UNAVAILABLE");
    expect(outcome(await watch(2, SHORT_MS, 1))).to.equal("ok");
    const fromNow = watch(3, PATIENCE_MS);
    await ownValue("restarted", SHORT_MS);
    await feed();
    expect(await ownValue("restarted", PATIENCE_MS)).to.equal("new");
    expect(await fromNow).to.include({ revision: lent.revision });
    client.close();
  });

  it("gives no final denial for what may have been granted meanwhile (A2)", async () => {
    const { auth } = await cluster.connect({ user: "root", password: passwordOf("root") });
    for (const name of ["root", "ann"]) await auth.addUser(name, passwordOf(name));
    await auth.grant("root", "root");
    await auth.enable();
    await cluster.settled();
    const ann = await loggedIn(cluster.endpoint("n3"), "ann");
    const authorization = `Basic ${Buffer.concat([Buffer.from("ann:"), passwordOf("ann")]).toString("base64")}`;
    const asked = () =>
      Promise.all([
        ann.one(watchRequest(1, 0, { ...WATCH, watchId: 1 })).then(outcome),
        fetch(`http://${cluster.endpoint("n3")}/v1/status`, { headers: { authorization } }).then(
          ({ status }) => status,
        ),
      ]);
    await starve();
    await auth.grant("ann", "root");
    expect(await asked()).to.deep.equal(["UNAVAILABLE", 503]);
    await feed();
    expect(await asked()).to.deep.equal(["ok", 200]);
    ann.close();
  });
});
