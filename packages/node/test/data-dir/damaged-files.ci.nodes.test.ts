import { cpSync, existsSync, readFileSync, readdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { exitCodeOf, startNode } from "@raftkv/node";
import type { RunningNode } from "@raftkv/node";
import { getRequest, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { ask } from "../support/http.js";
import { RawClient } from "../support/raw-client.js";

const EXIT_DAMAGED = 76;
const VALUE = Buffer.alloc(1000, "v");

async function put(endpoint: string, count: number): Promise<void> {
  const client = await RawClient.greeted(endpoint);
  for (let at = 1; at <= count; at += 1) await client.ask([putRequest(at, 0, Buffer.from(`k${at}`), VALUE)]);
  client.close();
}

async function checkpoint(endpoint: string): Promise<void> {
  await ask(endpoint, "/v1/admin/checkpoint", "POST");
}

async function servesOrIsGone(endpoint: string): Promise<void> {
  await until("it serves, or is gone", () =>
    ask(endpoint, "/ready").then(
      ({ status }) => status === 200,
      () => true,
    ),
  );
}

/** Reads a key, because most damage is noticed only by a read. */
async function read(node: RunningNode): Promise<void> {
  await servesOrIsGone(node.endpoint);
  const client = await RawClient.greeted(node.endpoint);
  await client.ask([getRequest(1, 0, Buffer.from("k1"), false)]);
}

describe("a node with a damaged data directory", () => {
  let nodes: LocalNodes;

  /** Starts a node on an unusable data directory, and returns the error that it fails with. */
  async function refusal(
    name: string,
    use: (node: RunningNode) => Promise<void> = () => Promise.resolve(),
  ): Promise<Error> {
    let error: unknown = null;
    try {
      const node = await startNode(nodes.option(name));
      void use(node).catch(() => undefined);
      const limit = setTimeout(() => void node.close(), PATIENCE_MS);
      await node.ended.catch((reason: unknown) => (error = reason));
      clearTimeout(limit);
      await node.close().catch(() => undefined);
    } catch (reason) {
      error = reason;
    }
    expect(error, "it is refused").to.be.an("error");
    expect(exitCodeOf(error), String(error)).to.equal(EXIT_DAMAGED);
    return error as Error;
  }

  it("exits if the directory is an older copy that lacks acknowledged entries (R1, R25)", async () => {
    nodes = await startCluster();
    const leader = await nodes.leader();
    const away = leader.name === "n1" ? "n2" : "n1";
    const { dataDir } = nodes.option(away);
    const older = join(nodes.dir, "older");
    await nodes.stop(away);
    cpSync(dataDir, older, { recursive: true });
    await nodes.start(away);
    await put(nodes.endpoint(leader.name), 5);
    await nodes.settled();
    // A follower can apply an entry before its own sync of it is done, and acknowledges it only then.
    const lacksNothing = new RegExp(`^raftkv_follower_lag_entries\\{[^}]*"${away}"[^}]*\\} 0$`, "m");
    await until("the leader has its acknowledgement", async () =>
      lacksNothing.test((await ask(nodes.endpoint(leader.name), "/metrics")).text),
    );
    await nodes.stop(away);
    rmSync(dataDir, { recursive: true });
    cpSync(older, dataDir, { recursive: true });
    expect((await refusal(away)).message).to.match(/older copy.*, and n\d remembers/);
  });

  it("exits if the last log segment was truncated within its synced entries (W4)", async () => {
    nodes = await startCluster({ nodes: 1 });
    await put(nodes.endpoint("n1"), 5);
    const { dataDir } = nodes.option("n1");
    // A copy of a running node's directory is what a kill would leave.
    const killed = join(nodes.dir, "killed");
    cpSync(dataDir, killed, { recursive: true });
    await nodes.stop("n1");
    rmSync(dataDir, { recursive: true });
    cpSync(killed, dataDir, { recursive: true });
    const wal = join(dataDir, "wal");
    const name = readdirSync(wal).findLast((file) => file.endsWith(".wal")) ?? "";
    const path = join(wal, name);
    truncateSync(path, readFileSync(path).indexOf(VALUE) + 10);
    expect((await refusal("n1")).message)
      .to.contain(path)
      .and.to.contain("the file was truncated");
  });

  it("exits and names the directory if a LevelDB table or manifest is damaged", async () => {
    nodes = await startCluster({ nodes: 1 });
    await put(nodes.endpoint("n1"), 20);
    await nodes.stop("n1");
    const { dataDir } = nodes.option("n1");
    const sound = join(nodes.dir, "sound");
    cpSync(dataDir, sound, { recursive: true });
    const store = join(dataDir, "groups", "1", "store-1");
    const file = (pattern: RegExp): string =>
      join(store, readdirSync(store).find((name) => pattern.test(name)) ?? "");
    const damages: Record<string, () => void> = {
      "a table that is cut short": () => truncateSync(file(/\.ldb$/), 100),
      "a table with another end": () => {
        const bytes = readFileSync(file(/\.ldb$/));
        writeFileSync(file(/\.ldb$/), bytes.fill(7, bytes.length - 8));
      },
      "no manifest": () => rmSync(file(/^MANIFEST/)),
    };
    for (const [what, damage] of Object.entries(damages)) {
      rmSync(dataDir, { recursive: true });
      cpSync(sound, dataDir, { recursive: true });
      damage();
      expect((await refusal("n1", read)).message, what).to.contain(dataDir);
    }
  });

  it("exits if a write is the first to meet a damaged table", async () => {
    nodes = await startCluster({ nodes: 1 });
    await put(nodes.endpoint("n1"), 20);
    await nodes.stop("n1");
    const tables = join(nodes.option("n1").dataDir, "groups", "1", "store-1", "tables");
    for (const name of readdirSync(tables).filter((file) => /^\d+\.table$/.test(file))) {
      const path = join(tables, name);
      const bytes = readFileSync(path);
      writeFileSync(path, bytes.fill(7, 10, 20));
    }
    const write = async ({ endpoint }: RunningNode): Promise<void> => {
      await servesOrIsGone(endpoint);
      await put(endpoint, 1);
    };
    expect((await refusal("n1", write)).message).to.contain(tables);
  });

  it("exits but keeps its store if the checkpoint is missing and the log is compacted", async () => {
    nodes = await startCluster({ nodes: 1, settings: { logKeepEntries: "1", logKeepBytes: "1KiB" } });
    await put(nodes.endpoint("n1"), 20);
    await checkpoint(nodes.endpoint("n1"));
    await nodes.stop("n1");
    const group = join(nodes.option("n1").dataDir, "groups", "1");
    const path = join(group, "checkpoint");
    const bytes = readFileSync(path);
    rmSync(path);
    expect((await refusal("n1")).message).to.contain(path);
    expect(existsSync(join(group, "store-1"))).to.equal(true);
    writeFileSync(path, bytes);
    await nodes.start("n1");
  });

  it("exits if node.json has another server id than the log, or a member without a name", async () => {
    nodes = await startCluster({ nodes: 1 });
    const { serverId } = await nodes.leader();
    await nodes.stop("n1");
    const path = join(nodes.option("n1").dataDir, "node.json");
    // Remove the checksum, as in an older version's file. It would otherwise catch both changes first.
    const text = readFileSync(path, "utf8").replace(/"checksum": "[^"]*",/u, "");
    writeFileSync(path, text.replaceAll(serverId, `${serverId.slice(1)}0`));
    expect((await refusal("n1")).message).to.contain("node.json");
    writeFileSync(path, text.replace(/"name"(?=[^}]*"peer")/, '"namf"'));
    expect((await refusal("n1")).message).to.contain("node.json");
  });
});
