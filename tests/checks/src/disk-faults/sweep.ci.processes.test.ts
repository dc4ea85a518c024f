// Each kind of file in a data directory becomes unreadable, is deleted, or is replaced by an equal copy.
import { copyFileSync, linkSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { compilePreload } from "@raftkv/kit/harness/compile-c";
import { expect } from "chai";

const SHIM = fileURLToPath(new URL("../../src/disk-faults/fail-read.c", import.meta.url));
const VALUE = "v".repeat(1_000);

/** The newest file that matches is harmed. */
const FILES = {
  "the open segment": /2\.wal$/,
  "the next segment": /3\.wal$/,
  "an older segment": /1\.wal$/,
  "the log's lock": /^wal\/LOCK$/,
  "node.json": /^node\.json$/,
  "floors.json": /^floors\.json$/,
  "the run mark": /\/running$/,
  "the checkpoint": /\/checkpoint$/,
  "a sorted table": /\.table$/,
  "the tables' manifest": /tables\/manifest$/i,
  "LevelDB's table": /\.ldb$/,
  "LevelDB's log": /\d\.log$/,
  "LevelDB's manifest": /MANIFEST-/,
  "LevelDB's CURRENT": /CURRENT$/,
  "LevelDB's lock": /\d\/LOCK$/,
  "LevelDB's text log": /\/LOG$/,
};

const FAULTS: Readonly<Record<string, (path: string, mark: string) => void>> = {
  unreadable: linkSync,
  deleted: (path) => rmSync(path),
  replaced(path) {
    copyFileSync(path, `${path}~`);
    renameSync(`${path}~`, path);
  },
};

/** These faults stop the running node. */
const STOPS = /^(the (open|next) segment is (deleted|replaced)|LevelDB's manifest is replaced)/;
/** These fail `raftkv health`, while the node goes on. */
const INCOMPLETE = /^(an older segment|node\.json) is deleted/;
/** These keep it from starting again. After any other, it heals or goes on. */
const STAYS_DOWN = /^(?!the next segment is deleted).*(segment|node\.json) is (deleted|unreadable)/;
const IN_CI = ["a sorted table is unreadable at the leader", "LevelDB's manifest is replaced at a follower"];

function ask(nodes: NodeProcesses, name: string, path: string, method = "GET"): Promise<boolean> {
  return fetch(`http://${nodes.endpoint(name)}${path}`, { method })
    .then((reply) => reply.arrayBuffer().then(() => reply.ok))
    .catch(() => false);
}

/** Waits until the node has read its whole store and is ready, which gives null, or returns its last words. */
async function lastWordsOf(nodes: NodeProcesses, name: string): Promise<string | null> {
  const serves = async () => (await ask(nodes, name, "/v1/snapshot")) && ask(nodes, name, "/ready");
  await until(`${name} serves or ends`, async () => nodes.hasEnded(name) || serves(), { everyMs: 100 });
  return nodes.hasEnded(name) ? (await nodes.ended(name)).stderr : null;
}

describe("a cluster loses nothing, and a node recovers or names the file (W16, S23), if", () => {
  let directory: string;
  before(function () {
    directory = temporaryDirectory({ disk: true });
    skipFor(this, compilePreload(join(directory, "shim.so"), [SHIM]));
  });
  after(() => rmSync(directory, { recursive: true, force: true }));

  async function sweep(title: string, pattern: RegExp, harm: (path: string, mark: string) => void) {
    const mark = join(directory, title);
    const env = { LD_PRELOAD: join(directory, "shim.so"), UNREADABLE: mark, UV_USE_IO_URING: "0" };
    const nodes = await startCluster({
      processes: true,
      disk: true,
      env,
      settings: { walSegmentBytes: "1MiB" },
    });
    // A running node writes this file only twice a minute.
    if (title.startsWith("floors.json"))
      for (const one of [...nodes.names, ...nodes.names]) await nodes.restart(one);
    const client = await nodes.connect();
    const { name: leader } = await nodes.leader();
    const name = nodes.names.find((one) => (one === leader) === title.endsWith("leader")) ?? "";
    const keys: string[] = [];
    async function write(count: number): Promise<void> {
      const fresh = Array.from({ length: count }, (_, at) => `k/${keys.length + at}`);
      await Promise.all(fresh.map((key) => client.put(key, VALUE)));
      keys.push(...fresh);
      await ask(nodes, name, "/ready");
      await ask(nodes, name, "/v1/admin/checkpoint", "POST");
    }
    // This fills one segment, and begins the next.
    for (const count of [550, 550]) await write(count);
    const files = () => readdirSync(nodes.dataDir(name), { recursive: true, encoding: "utf8" }).sort();
    const file = await until<string>(
      "the file exists",
      () => files().findLast((one) => pattern.test(one)) ?? null,
    );

    harm(join(nodes.dataDir(name), file), mark);
    // The next segment matters only once the open one is full.
    await write(title.startsWith("the next") ? 1_000 : 20);
    const running = await lastWordsOf(nodes, name);
    if (STOPS.test(title)) expect(running).to.include(file);
    else expect(running).to.equal(null);
    if (INCOMPLETE.test(title)) {
      const answer = await fetch(`http://${nodes.endpoint(name)}/reached`);
      expect(await answer.text())
        .to.include('"incomplete"')
        .and.include(file);
    }

    await write(20);
    await nodes.killAll();
    nodes.spawnMissing();
    const restarted = await lastWordsOf(nodes, name);
    if (!STAYS_DOWN.test(title)) expect(restarted).to.equal(null);
    else {
      // A start cannot know the name of a missing segment, so it names the next one.
      const named = title.startsWith("an older segment is deleted") ? "2.wal" : basename(file);
      expect(`${running} ${restarted}`).to.include(named);
      expect(restarted).to.match(/replace/i);
    }

    const values = await Promise.all(keys.map(async (key) => (await client.get(key))?.text()));
    expect(keys.filter((_, at) => values[at] !== VALUE)).to.deep.equal([]);
    if (restarted === null)
      expect(new Set((await nodes.converged()).map(({ hash }) => hash))).to.have.length(1);
  }

  for (const [kind, pattern] of Object.entries(FILES))
    for (const [fault, harm] of Object.entries(FAULTS))
      for (const role of ["the leader", "a follower"]) {
        const title = `${kind} is ${fault} at ${role}`;
        it(IN_CI.includes(title) ? title : `${title} @long`, () => sweep(title, pattern, harm));
      }
});
