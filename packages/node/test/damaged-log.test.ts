// With --auto, a node whose log is damaged moves its files aside and starts as a new server, but only if the cluster
// can do without it (R32). An error with `mayPass` tells the supervisor that a later start may succeed.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { closeWithTest, failure, stoppedClock } from "@raftkv/kit";
import { encodePeerRefusal } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { nodeFileSystem } from "raft-ts";
import { WebSocketServer } from "ws";
import { finishRetiring, markIfRecoverable, retireDamagedServer } from "../dist/damaged-log.js";
import { newRecord, readRecord, saveRecord } from "../dist/data-dir/identity.js";
import { beginMoveAside, finishMoveAside } from "../dist/data-dir/move-aside.js";
import type { NodeParts } from "../dist/running-node.js";
import { parseNodeOptions } from "../dist/settings/options.js";
import { testDirectory } from "./support/test-directory.js";

const ROLL_CALL_MS = 5_000;

const errorWith = (code: string): Error => Object.assign(new Error("the node cannot start"), { code });

/** Starts a server that plays all other members. It answers that the cluster has removed whoever calls. */
async function startOthers(): Promise<number> {
  const server = closeWithTest(new WebSocketServer({ host: "127.0.0.1", port: 0 }));
  server.on("connection", (socket) => {
    socket.on("error", () => undefined);
    socket.once("message", () => socket.send(encodePeerRefusal("REMOVED", "it was replaced")));
  });
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

/** Creates the data directory of the member n1. */
async function setUp({ auto = true, names = ["n1", "n2", "n3"], hasFormed = true } = {}) {
  const dataDir = testDirectory();
  const port = await startOthers();
  const address = `127.0.0.1:${port}`;
  const addresses = { listenClient: "127.0.0.1:1", listenPeer: address, initialCluster: `n1=${address}` };
  const given = { name: "n1", dataDir, init: true, logLevel: "silent", ...addresses } as const;
  const options = { ...parseNodeOptions(given, {}), auto };
  const members = names.map((name) => ({ name, host: "127.0.0.1", port, witness: false }));
  const record = { ...newRecord("n1", members, {}), clusterId: hasFormed ? "c".repeat(32) : null };
  saveRecord(dataDir, record);
  function isMarked(error = errorWith("WAL_CORRUPT")): boolean {
    markIfRecoverable(options, error);
    return "mayPass" in error;
  }
  const serverId = (): string => readRecord(dataDir).serverId;
  return { dataDir, isMarked, options, record, serverId };
}

/** Returns a file system whose lock is granted only after another process has done `meanwhile`. */
function lockedAfter(meanwhile: () => void): NodeParts {
  async function lock() {
    meanwhile();
    return { release: async () => {} };
  }
  return { fileSystem: { ...nodeFileSystem, lock } };
}

describe("markIfRecoverable", () => {
  it("marks damage to the log of one of three members, and no other error", async () => {
    const { isMarked } = await setUp();
    expect(isMarked(errorWith("WAL_CORRUPT"))).to.equal(true);
    expect(isMarked(errorWith("WAL_LOCKED"))).to.equal(false);
  });

  for (const [when, circumstances] of Object.entries({
    "without --auto": { auto: false },
    "in a cluster of two": { names: ["n1", "n2"] },
    "before the cluster has formed": { hasFormed: false },
  }))
    it(`marks nothing ${when}`, async () => {
      expect((await setUp(circumstances)).isMarked()).to.equal(false);
    });

  it("marks nothing for a replica in quarantine, which is kept as evidence", async () => {
    const { dataDir, isMarked } = await setUp();
    writeFileSync(join(dataDir, "quarantine.json"), "{}");
    expect(isMarked()).to.equal(false);
  });
});

describe("retireDamagedServer", () => {
  const { pass } = stoppedClock();

  /** Lets time pass slowly meanwhile, so that a lane dials again if a stall trips its real handshake timeout. */
  function whileTimePasses(retiring: Promise<void>): Promise<void> {
    const interval = setInterval(() => pass(10), 100);
    return retiring.finally(() => clearInterval(interval));
  }

  it("makes a new server once the cluster no longer needs the old one", async () => {
    const { options, record, serverId } = await setUp();
    await whileTimePasses(retireDamagedServer(options, {}, errorWith("WAL_CORRUPT")));
    expect(serverId()).not.to.equal(record.serverId);
  });

  it("throws the error itself if the node cannot recover from it", async () => {
    const { options } = await setUp({ auto: false });
    const damage = errorWith("WAL_CORRUPT");
    expect(await failure(retireDamagedServer(options, {}, damage))).to.equal(damage);
  });

  it("keeps the files if no majority answers in time", async () => {
    const { options, record, serverId } = await setUp();
    const retiring = retireDamagedServer(options, {}, errorWith("WAL_CORRUPT"));
    pass(ROLL_CALL_MS);
    expect(await failure(retiring)).to.include({ code: "WAL_CORRUPT", mayPass: true });
    expect(serverId()).to.equal(record.serverId);
  });

  it("leaves alone the new server that another process has made meanwhile", async () => {
    const { dataDir, options, record, serverId } = await setUp();
    const parts = lockedAfter(() => saveRecord(dataDir, { ...record, serverId: "successor" }));
    await whileTimePasses(retireDamagedServer(options, parts, errorWith("WAL_CORRUPT")));
    expect(serverId()).to.equal("successor");
  });
});

describe("finishRetiring", () => {
  it("takes no lock if no move was interrupted", async () => {
    const { options } = await setUp();
    const parts = lockedAfter(() => expect.fail("the lock is taken"));
    await finishRetiring(options, parts);
  });

  it("accepts that another process has finished the move meanwhile", async () => {
    const { dataDir, options, record, serverId } = await setUp();
    beginMoveAside(dataDir);
    const parts = lockedAfter(() => finishMoveAside(options));
    await finishRetiring(options, parts);
    expect(serverId()).not.to.equal(record.serverId);
  });
});
