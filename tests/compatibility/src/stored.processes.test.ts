// Each release carries an archive of what it stored: the data directory of a killed node, a saved snapshot and an
// export. Beside them, `expected.json` records what the release itself read from each (`Expected`). These tests check
// that the current build, `TODAY`, reads the same. The field `more` has streams and users, and is null in releases
// that had none.

import { readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { LOG_FORMAT } from "@raftkv/fsm";
import { PATIENCE_MS, PATIENTLY, skipWithout, temporaryDirectory, until } from "@raftkv/kit";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { freePorts, parseNodeOptions } from "@raftkv/node";
import { PROTOCOL_VERSION_MAX, decodeHello, decodeNodeFrame, encodeHello } from "@raftkv/protocol";
import { expect } from "chai";
import { ROOT_LOGIN, statusOf } from "./asking.js";
import { TODAY } from "./build.js";
import { RELEASES, carried } from "./releases.js";
import type { Release } from "./releases.js";
import { runTool } from "./run-tool.js";
import { ARCHIVE } from "./stored/carried.js";
import type { Expected, Shown, UnconfirmedWrite } from "./stored/carried.js";
import { readContents } from "./stored/contents.js";
import type { Contents } from "./stored/contents.js";
import { withImported } from "./stored/imported.js";
import type { Imported } from "./stored/imported.js";
import { expectItemsGoOn } from "./stored/items.js";
import { expectJobsGoOn } from "./stored/jobs.js";
import { exchange } from "./stored/raw-frames.js";
import { prepareSingleNode, serving } from "./stored/single-node.js";
import { ORDERS, POSITION, readStreamsAndUsers, tryLogins } from "./stored/streams-and-users.js";

const HOUR_MS = 3_600_000;

/** The records [next, end) of the stream `ORDERS` that the release's consumer had not taken yet. */
interface Unconsumed {
  readonly next: number;
  readonly end: number;
}
const UNCONSUMED_IN_SNAPSHOT: Unconsumed = { next: 13, end: 20 };
/** The data directory and the export are one round of writes ahead of the snapshot. */
const UNCONSUMED_AT_END: Unconsumed = { next: 26, end: 40 };

async function withClient<T>(endpoint: string, use: (client: Client) => Promise<T>, login = {}): Promise<T> {
  const client = await connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS, ...login });
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}

async function expectContents(endpoint: string, expected: Contents): Promise<void> {
  const { logFormat, stamps, ...found } = await withClient(endpoint, (client) =>
    readContents(client, endpoint),
  );
  // A later build may upgrade the log format.
  expect(logFormat).to.be.at.least(expected.logFormat ?? Infinity);
  if (expected.stamps !== undefined) expect(stamps, "stamps").to.deep.equal(expected.stamps);
  for (const [name, value] of Object.entries(found)) {
    expect(value, name).to.deep.equal(expected[name as keyof Contents]);
  }
}

/** With authentication disabled, the remaining checks are the same for every release. */
async function expectLoginsAndDisableAuth(endpoint: string, { logins }: Shown): Promise<void> {
  await until("today's format is in force", async () => (await statusOf(endpoint)).logFormat === LOG_FORMAT);
  if (logins === null) return;
  expect(await tryLogins(TODAY, endpoint)).to.deep.equal(logins);
  await withClient(endpoint, (client) => client.auth.disable(), ROOT_LOGIN);
}

/** Compares the streams, and the time that each expiring key has left, which is `agedMs` less than recorded. */
function expectStreamsAndExpiries(
  found: Imported["more"],
  expected: NonNullable<Imported["more"]>,
  agedMs = 0,
): void {
  expect(found?.streams).to.have.length(expected.streams.length);
  for (const [at, { info, records }] of expected.streams.entries()) {
    expect(found?.streams[at]?.info).to.deep.include(info);
    expect(found?.streams[at]?.records).to.deep.equal(records);
  }
  expect(found?.expiring).to.have.all.keys(Object.keys(expected.expiring));
  for (const [key, recordedMs] of Object.entries(expected.expiring)) {
    const leftMs = recordedMs - agedMs;
    expect(found?.expiring[key], key).to.be.within(leftMs - HOUR_MS, leftMs + HOUR_MS);
  }
}

/** Expects the node to serve all that the release's node showed, when the archive was written at `savedAtMs`. */
async function expectShown(endpoint: string, { contents, more }: Shown, savedAtMs: number): Promise<void> {
  await expectContents(endpoint, contents);
  if (more === null) return;
  const found = await withClient(endpoint, (client) => readStreamsAndUsers(client, endpoint));
  // From log format 7 on, the time since the files were written counts toward a time to live (F11).
  const agedMs = (contents.logFormat ?? 0) < 7 ? 0 : Date.now() - savedAtMs;
  expectStreamsAndExpiries(found, more, Math.max(0, agedMs));
  expect(found).to.deep.include({ users: more.users, roles: more.roles, etcdLease: more.etcdLease });
}

/** The current consumer must receive each remaining record once (C12). */
async function expectConsumerGoesOn(client: Client, { next, end }: Unconsumed): Promise<void> {
  const taken: number[] = [];
  await client.stream(ORDERS).consume(POSITION, ({ seq }) => taken.push(seq), { follow: false });
  expect(taken).to.deep.equal(Array.from({ length: end - next }, (_, at) => next + at));
}

/** Restores the archive's snapshot as a cluster of one, and starts its node in this process. */
async function restoreAndStart(folder: string) {
  const [listenClient = "", listenPeer = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const dataDir = join(folder, "restored");
  const restore = ["snapshot", "restore", join(folder, "saved.snap"), "--control", "--bump-revision", "0"];
  const member = ["--name", "r1", "--data-dir", dataDir, "--initial-cluster", `r1=${listenPeer}`];
  const answer = await TODAY.command([...restore, ...member]);
  expect(answer.exitCode, answer.stderr).to.equal(0);
  const settings = {
    name: "r1",
    dataDir,
    listenClient,
    listenPeer,
    logLevel: "silent",
    walSegmentBytes: "1MiB",
  };
  return TODAY.startNode(parseNodeOptions(settings, {}));
}

for (const release of RELEASES) {
  describe(`what ${release.version} stored${release === RELEASES.at(-1) ? "" : " @ci"}`, function () {
    storedTests(release);
  });
}

function storedTests(release: Release): void {
  let folder = "";
  let expected: Expected;
  const savedAtMs = (): number => Date.parse(String(expected.snapshot.inspection["savedAt"]));

  before(async function () {
    folder = temporaryDirectory();
    skipWithout(this, "tar", "gzip");
    await runTool("tar", ["-xzf", carried(release, ARCHIVE)], folder);
    expected = JSON.parse(readFileSync(join(folder, "expected.json"), "utf8")) as Expected;
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  // This checks the archive itself, so that the tests below do reach all those kinds of files.
  it("is of the released formats, with sorted tables, compacted history, and a log behind the checkpoint", () => {
    const group = join(folder, "n1", "groups", "1");
    const [header = "", body = ""] = readFileSync(join(group, "checkpoint"), "latin1").split("\n");
    expect(header).to.match(new RegExp(`^raftkv-checkpoint ${release.storeFormat} `));
    const checkpoint = JSON.parse(body) as Record<"revision" | "floor" | "generation", number>;
    const { revision, floor, logFormat } = expected.directory.contents;
    expect(logFormat).to.equal(release.logFormat);
    expect(checkpoint.revision).to.be.below(revision - 50);
    expect(checkpoint.floor).to.be.within(2, floor - 1);
    const tables = readdirSync(join(group, `store-${checkpoint.generation}`, "tables"));
    expect(tables.filter((name) => name.endsWith(".table"))).to.have.length.above(1);
    expect(expected.snapshot.inspection).to.include({ format: 1 });
  });

  describe("a data directory whose node was killed", () => {
    let nodes: NodeProcesses;
    /** The tests share one node. This starts it unless it is running, and returns its endpoint. */
    const ensureRunning = (): Promise<string> => serving(nodes, TODAY);
    before(async () => {
      nodes = await prepareSingleNode(folder, { init: false });
      await expectLoginsAndDisableAuth(await ensureRunning(), expected.directory);
    });
    after(() => nodes.close());

    it("opens as the same member, with all that it showed (S3)", async () => {
      const endpoint = await ensureRunning();
      const { clusterId, serverId } = expected.directory;
      await expectShown(endpoint, expected.directory, savedAtMs());
      const status = await statusOf(endpoint);
      expect(status).to.include({ clusterId, serverId });
      expect(status.leaderLeases, "leader leases were on").not.to.equal(null);
    });

    /** Resends the recorded frames of a write whose answer the release's client never confirmed. */
    async function expectRetryAnsweredAsBefore({
      path,
      hello,
      request,
      answer,
    }: UnconfirmedWrite): Promise<void> {
      const endpoint = await ensureRunning();
      // The release's own protocol version may be refused by now, so the hello offers today's.
      const greeting = { ...decodeHello(Buffer.from(hello, "hex")), versionMax: PROTOCOL_VERSION_MAX };
      const frames = [Buffer.from(encodeHello(greeting)), Buffer.from(request, "hex")];
      const [, again = Buffer.alloc(0)] = await exchange({ endpoint, path }, frames);
      expect(decodeNodeFrame(again)).to.deep.equal(decodeNodeFrame(Buffer.from(answer, "hex")));
      expect(await statusOf(endpoint)).to.include({ revision: expected.directory.contents.revision });
    }

    it("gives a retry the first answer, from a session in its checkpoint (F3)", () =>
      expectRetryAnsweredAsBefore(expected.directory.unconfirmed.inCheckpoint));

    it("gives a retry the first answer, from a session in its log (F3)", () =>
      expectRetryAnsweredAsBefore(expected.directory.unconfirmed.inLog));

    it("takes writes and a checkpoint, and has old and new after another kill @long", async () => {
      const endpoint = await ensureRunning();
      const { revision, hashes } = expected.directory.contents;
      await withClient(endpoint, (client) => client.put("key/0001", "in today's checkpoint"));
      const checkpoint = await TODAY.command(["admin", "checkpoint", "--endpoints", endpoint, PATIENTLY]);
      expect(checkpoint.exitCode, checkpoint.stderr).to.equal(0);
      const written = await withClient(endpoint, async (client) => {
        await client.put("key/0002", "in today's log");
        return readContents(client, endpoint);
      });
      expect(written.revision).to.equal(revision + 2);
      await nodes.kill("n1");
      const restarted = await ensureRunning();
      await expectContents(restarted, written);
      const old = await statusOf(restarted, `?hash=true&revision=${revision}`);
      expect(old.hash).to.equal(hashes[revision]);
      if (expected.directory.more !== null)
        await withClient(restarted, (client) => expectConsumerGoesOn(client, UNCONSUMED_AT_END));
    });

    if (release.hasOrderedQueues)
      it("has its ordered items, and a worker runs each once and in order (C35)", async () =>
        withClient(await ensureRunning(), expectItemsGoOn));

    if (release.queueLayout !== null)
      it("has its jobs in every state, and a worker runs each once @long", async () =>
        withClient(await ensureRunning(), expectJobsGoOn));
  });

  describe("a saved snapshot", () => {
    it("is inspected with the same hashes and counts (S10)", async () => {
      const answer = await TODAY.command(["snapshot", "inspect", join(folder, "saved.snap"), "--json"]);
      expect(answer.exitCode, answer.stderr).to.equal(0);
      expect(JSON.parse(answer.stdout)).to.deep.include(expected.snapshot.inspection);
    });

    it("is restored with all that its node showed (S10)", async () => {
      const node = await restoreAndStart(folder);
      try {
        await expectLoginsAndDisableAuth(node.endpoint, expected.snapshot);
        await expectShown(node.endpoint, expected.snapshot, savedAtMs());
        if (expected.snapshot.more !== null)
          await withClient(node.endpoint, (client) => expectConsumerGoesOn(client, UNCONSUMED_IN_SNAPSHOT));
        if (release.queueLayout !== null) await withClient(node.endpoint, expectJobsGoOn);
        if (release.hasOrderedQueues) await withClient(node.endpoint, expectItemsGoOn);
      } finally {
        await node.close();
      }
    });
  });

  it("is imported from an export as that release imports it", () =>
    withImported(TODAY, join(folder, "export.jsonl"), async ({ keys, more }, client) => {
      expect(keys).to.deep.equal(expected.imported.keys);
      if (expected.imported.more === null) return;
      expectStreamsAndExpiries(more, expected.imported.more);
      await expectConsumerGoesOn(client, UNCONSUMED_AT_END);
      if (release.queueLayout !== null) await expectJobsGoOn(client);
      if (release.hasOrderedQueues) await expectItemsGoOn(client);
    }));
}
