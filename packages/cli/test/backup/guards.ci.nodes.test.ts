// A restore, a rollback and a drill each give a node other data than its clients have seen.
import { once } from "node:events";
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { etcdApi } from "@raftkv/etcd";
import { PATIENCE_MS, closeWithTest, failure, pemFile, until } from "@raftkv/kit";
import { freePorts, parseNodeOptions, startNode } from "@raftkv/node";
import type { RawNodeOptions, RunningNode } from "@raftkv/node";
import { expect } from "chai";
import { backupPlace } from "../support/backed-up.js";
import { PATIENTLY } from "../support/captured.js";

/** Plans a lone node with a backup. `serve` runs it for as long as `use` takes. */
async function setUp(more: RawNodeOptions = {}) {
  const place = backupPlace();
  closeWithTest({ close: () => rmSync(place.cwd, { recursive: true, force: true }) });
  const [endpoint = "", peer = "", spare = ""] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const dataDir = join(place.cwd, "n1");
  const config = join(place.cwd, "n1.yaml");
  const addresses = { listenClient: endpoint, listenPeer: peer, initialCluster: `n1=${peer}` };
  const settings = {
    name: "n1",
    init: true,
    logLevel: "silent",
    walSegmentBytes: "1MiB",
    dataDir,
    ...addresses,
  };
  const lines = Object.entries({ ...settings, ...place.settings, ...more }).map(
    ([name, value]) => `${name.replace(/[A-Z]/g, "-$&").toLowerCase()}: ${JSON.stringify(value)}\n`,
  );
  writeFileSync(config, lines.join(""));
  async function run<T>(use: (node: RunningNode) => Promise<T>, flags: RawNodeOptions = {}): Promise<T> {
    const node = await startNode(parseNodeOptions({ config, ...flags }, {}), { protocols: [etcdApi] });
    try {
      await until("the node leads", async () => (await node.status({ hash: false })).role === "leader");
      return await use(node);
    } finally {
      await node.close();
    }
  }
  const serve = <T>(use: (client: Client, node: RunningNode) => Promise<T>, flags?: RawNodeOptions) =>
    run(async (node) => {
      const client = await connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS });
      try {
        return await use(client, node);
      } finally {
        await client.close();
      }
    }, flags);
  const ask = (line: string, at = endpoint) => place.run(...line.split(" "), "--endpoints", at, PATIENTLY);
  const offline = (line: string) => place.run(...line.split(" "), "--config", config);
  return { ask, dataDir, endpoint, offline, place, run, serve, spare };
}

const backedUp = (node: RunningNode) =>
  until("the backup is complete", async () => {
    const { backup, revision } = await node.status({ hash: false });
    return backup?.revision === revision;
  });

async function firstValue(client: Client, fromRevision: number): Promise<string | undefined> {
  for await (const event of client.watch("route", { fromRevision })) return event.kv?.text();
  return undefined;
}

describe("a restore from a file (S8)", () => {
  it("makes the revisions that it skips count as compacted, and keeps all others", async () => {
    const { ask, endpoint, offline, serve } = await setUp();
    const saved = await serve(async (client) => {
      await client.put("route", "red");
      const { revision } = await client.put("route", "blue");
      await ask("snapshot save saved.snap");
      await client.put("route", "green");
      return revision;
    });
    expect(await offline("backup restore saved.snap")).to.include({ code: 0 });
    await serve(async (client) => {
      const floor = (await client.put("route", "later")).revision - 1;
      const revision = saved + 1;
      expect(await failure(firstValue(client, revision + 1))).to.include({ code: "COMPACTED", floor });
      expect(await failure(client.get("route", { revision }))).to.include({ code: "COMPACTED", floor });
      expect((await ask(`kv range r --prefix --revision ${revision}`)).err).to.include("COMPACTED");
      const text = async (path: string, init = {}) => (await fetch(`http://${endpoint}${path}`, init)).text();
      expect(await text(`/kv/r?prefix&revision=${revision}`)).to.include("COMPACTED");
      for (const range_end of ["", btoa("s")]) {
        const body = JSON.stringify({ key: btoa("route"), range_end, revision });
        expect(await text("/v3/kv/range", { method: "POST", body })).to.include("has been compacted");
      }

      for (const from of [saved + 1, floor, floor + 1])
        expect(await firstValue(client, from)).to.equal("later");
      expect(await firstValue(client, saved - 1)).to.equal("red");
      for (const kept of [saved, floor])
        expect((await client.get("route", { revision: kept }))?.text()).to.equal("blue");
      expect((await ask("kv history route")).out).to.match(/later[^]*blue[^]*red/);
      for (const line of [`kv undo ${floor + 1}`, `kv revert route --from-revision ${saved}`]) {
        const { code, err } = await ask(line);
        expect(code, err).to.equal(0);
      }
      expect((await client.get("route"))?.text()).to.equal("red");
    });
    expect((await offline("snapshot restore saved.snap --bump-revision 0")).err).to.include(
      "are given out again",
    );
  });
});

describe("a restore from a location (B9)", () => {
  it("is the same on every member while the location grows, and leaves the later revisions to the old cluster", async () => {
    const { offline, place, serve, spare } = await setUp();
    const putBackedUp = (value: string) =>
      serve(async (client, node) => {
        await backedUp(node);
        const { revision } = await client.put("route", value);
        await backedUp(node);
        return revision;
      });
    const restoreMember = async (name: string, revision: number): Promise<unknown> => {
      const member = ["--name", name, "--data-dir", name, "--initial-cluster", `a=${spare},b=127.0.0.1:1`];
      const { err, out } = await place.run(
        "snapshot",
        "restore",
        place.location,
        "--revision",
        `${revision}`,
        ...member,
        "--json",
      );
      expect(out, err).not.to.equal("");
      return (JSON.parse(out) as { source: string }).source;
    };
    const red = await putBackedUp("red");
    // A revision's point is its last entry, which is settled once the next revision is there.
    await putBackedUp("amber");
    const source = await restoreMember("a", red);
    const blue = await putBackedUp("blue");
    expect(await restoreMember("b", red)).to.equal(source);

    expect(await offline(`backup restore ${place.location} --revision ${red}`)).to.include({ code: 0 });
    expect(await putBackedUp("green")).to.be.above(blue);
    const { out } = await place.run("export", "--snapshot", place.location, "--revision", `${blue}`, "route");
    expect(out).to.contain("blue");
  });
});

describe("`health` after a rollback (B3)", () => {
  for (const choice of ["the printed restore", "a restore to an earlier moment", "a new location"])
    it(`fails while the cluster serves, until ${choice}`, async () => {
      const { ask, dataDir, offline, place, serve } = await setUp();
      const order = (value: string) =>
        serve(async (client, node) => {
          await backedUp(node);
          const { revision } = await client.put("order", value);
          return backedUp(node).then(() => revision);
        });
      const earlier = await order("open");
      cpSync(dataDir, `${dataDir}.image`, { recursive: true });
      await order("paid");
      rmSync(dataDir, { recursive: true });
      renameSync(`${dataDir}.image`, dataDir);
      const { code, err } = await serve(async (client, node) => {
        await until(
          "the leader has seen the backup",
          async () => (await node.status()).backup?.failure ?? null,
        );
        await client.put("other", "written");
        return ask("health");
      });
      expect(code).to.equal(1);
      const printed = /`raftkv (.*?)( --config SETTINGS)?`/.exec(err)?.[1];
      expect(printed).to.equal(`backup restore ${place.location}`);

      const isMoved = choice === "a new location";
      const point = choice === "the printed restore" ? "" : ` --revision ${earlier}`;
      if (!isMoved) expect(await offline(`${printed}${point}`)).to.include({ code: 0 });
      const other = backupPlace();
      closeWithTest({ close: () => rmSync(other.cwd, { recursive: true, force: true }) });
      await serve(
        async (client, node) => {
          await backedUp(node);
          expect(await ask("health")).to.include({ code: 0 });
          expect((await client.get("order"))?.text()).to.equal(point === "" ? "paid" : "open");
        },
        isMoved ? { backupTo: other.location } : {},
      );
    });
});

describe("a drill's address (R40)", () => {
  const printedIn = ({ err, out }: { err: string; out: string }): string =>
    /serves only at (\S+):/.exec(out)?.[1] ?? expect.fail(out + err);

  it("is printed and has the node's certificate, and the usual one serves no data", async () => {
    const { ask, endpoint, offline, place, run } = await setUp({
      certFile: pemFile("server"),
      keyFile: pemFile("server-key"),
    });
    const trust = `--cacert ${pemFile("ca")}`;
    await run(backedUp);
    const address = printedIn(await offline("recover --drill --yes"));
    expect(address).not.to.equal(endpoint);
    await run(async () => {
      expect(await ask(`kv put drilled yes ${trust}`, address)).to.include({ code: 0 });
      const put = await place.run(...`kv put k v ${trust} --timeout 2s --endpoints ${endpoint}`.split(" "));
      expect(put.err).to.include("runs a drill");
      expect((await ask(`health ${trust}`)).out).to.include(`serves only at ${address}`);
    });
  });

  it("is a free one if 0.9.0 has begun the drill, and has recorded none", async () => {
    const { dataDir, endpoint, offline, run } = await setUp();
    await run(backedUp);
    const first = printedIn(await offline("recover --drill --yes"));
    const path = join(dataDir, "groups", "drill", "node.json");
    const record = JSON.parse(readFileSync(path, "utf8"));
    writeFileSync(path, JSON.stringify({ ...record, drillPort: undefined, checksum: undefined }));
    const rival = closeWithTest(createServer().listen(Number(first.split(":")[1]), "127.0.0.1"));
    await once(rival, "listening");
    expect(await run(async (node) => node.endpoint)).not.to.be.oneOf([first, endpoint]);
  });

  it("can be chosen, but is never the one that production last had", async () => {
    const { endpoint, offline, run, spare } = await setUp();
    const portOf = (address: string) => address.split(":")[1];
    const servedAt = (flags = {}) => run(async (node) => node.endpoint, flags);
    await run(backedUp, { listenClient: spare });
    await run(backedUp);
    for (const port of [portOf(endpoint), 70_000, "x"])
      expect(await offline(`recover --drill --yes --drill-port ${port}`)).to.include({ code: 2 });
    expect(printedIn(await offline(`recover --drill --yes --drill-port ${portOf(spare)}`))).to.equal(spare);
    expect(await servedAt()).to.equal(spare);
    expect(printedIn(await offline(`recover --drill --yes --listen-client ${spare}`))).to.equal(spare);
    expect(await servedAt({ listenClient: spare })).to.equal(spare);
    expect(await servedAt()).not.to.equal(endpoint);
  });
});
