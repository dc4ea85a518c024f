import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { writeCluster } from "@raftkv/launcher";
import { directoryForEachTest } from "@raftkv/kit";
import { answerAs, answerJson, deadEndpoint, fakeNode, statusOf } from "../support/fake-node.js";
import type { FakeNode } from "../support/fake-node.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

describe("raftkv status", () => {
  const cwd = directoryForEachTest();
  const nodes: FakeNode[] = [];
  const start = async (...args: Parameters<typeof fakeNode>): Promise<FakeNode> => {
    const node = await fakeNode(...args);
    nodes.push(node);
    return node;
  };
  afterEach(async () => {
    for (const node of nodes.splice(0)) await node.close();
  });

  it("asks each node for its hash and shows one row a node, columns of plain text in a pipe", async () => {
    const paths: (string | undefined)[] = [];
    const node = await start((request, response) => {
      paths.push(request.url);
      answerJson(response, 200, statusOf());
    });
    const { code, out } = await raftkv(["status", "--endpoints", node.endpoint]);
    expect(code).to.equal(0);
    expect(paths).to.deep.equal(["/v1/status", "/v1/status?hash=true"]);
    const [heads = "", row = "", ...rest] = out.toString().split("\n");
    expect(heads.split(/ +/)).to.deep.equal([
      "NAME",
      "CLIENT",
      "ROLE",
      "TERM",
      "COMMIT",
      "APPLIED",
      "REVISION",
      "HASH",
    ]);
    expect(row.split(/ +/)).to.deep.equal([
      "n1",
      node.endpoint,
      "leader",
      "3",
      "12",
      "11",
      "9",
      "0123456789abcdef",
    ]);
    expect(rest).to.deep.equal([""]);
  });

  it("shows FSM_SYNC_MODE only if some node uses sync, since nosync would alarm a newcomer", async () => {
    const inMode = (name: string, fsmSyncMode: string): Promise<FakeNode> =>
      start(answerAs(statusOf({ name, fsmSyncMode })));
    const [usual, synced] = [await inMode("n1", "nosync"), await inMode("n2", "sync")];
    const dead = await deadEndpoint();
    const shown = async (endpoints: readonly string[], isTTY = false): Promise<string> =>
      (await raftkv(["status", "--endpoints", endpoints.join()], { isTTY })).out.toString();
    for (const isTTY of [false, true])
      expect(await shown([usual.endpoint, dead], isTTY))
        .to.contain("n1")
        .and.not.to.match(/sync/i);
    const lines = (await shown([usual.endpoint, synced.endpoint, dead])).trimEnd().split("\n");
    expect(lines.map((line) => line.split(/ +/)[8])).to.deep.equal(["FSM_SYNC_MODE", "-", "nosync", "sync"]);
  });

  it("shows the versions only while they differ, and calls a member without a vote a learner", async () => {
    const members = ["n1", "n2"].map((name) => ({ name, serverId: name, client: null }));
    const shown = async (second: object): Promise<string[][]> => {
      const statuses = [{ name: "n1" }, { name: "n2", role: "follower", ...second }];
      const started = await Promise.all(
        statuses.map((own) =>
          start((_, response) =>
            answerJson(
              response,
              200,
              statusOf({
                members,
                serverId: own.name,
                voting: true,
                failure: null,
                version: "0.13.0",
                ...own,
              }),
            ),
          ),
        ),
      );
      const { out } = await raftkv(["status", "--endpoints", started.map(({ endpoint }) => endpoint).join()]);
      return out
        .toString()
        .trimEnd()
        .split("\n")
        .map((line) => line.split(/ +/).filter((_, at) => at === 2 || at > 7));
    };
    expect(await shown({})).to.deep.equal([["ROLE"], ["leader"], ["follower"]]);
    expect((await shown({ voting: false, leader: null }))[2]).to.deep.equal(["follower"]);
    expect(await shown({ voting: false, version: "0.12.0" })).to.deep.equal([
      ["ROLE", "VERSION"],
      ["leader", "0.13.0"],
      ["learner", "0.12.0"],
    ]);
  });

  it("fits a terminal of 80 columns, and leaves no figure out", async () => {
    for (const [name, commitIndex] of [
      ["n1", 12],
      ["raftkv-0.eu-central-1a", 123_456_789_012],
    ] as const) {
      const node = await start(answerAs(statusOf({ name, commitIndex, fsmSyncMode: "sync" })));
      const text = String(
        (await raftkv(["status", "--endpoints", node.endpoint], { isTTY: true, columns: 80 })).out,
      );
      for (const line of text.split("\n")) expect(line).to.have.length.at.most(80);
      expect(text.split(/\s+/)).to.include.members([
        name,
        node.endpoint,
        String(commitIndex),
        "01234567",
        "sync",
      ]);
    }
  });

  it("shows the revision at which the hash was computed, not the node's latest", async () => {
    const node = await start(answerAs(statusOf({ hashRevision: 8 })));
    const { out } = await raftkv(["status", "--endpoints", node.endpoint]);
    expect(out.toString()).to.match(/ 8 +0123456789abcdef$/m);
  });

  it("asks for the hash of a large store only with --hash, since that takes minutes", async () => {
    const paths: (string | undefined)[] = [];
    const node = await start((request, response) => {
      paths.push(request.url);
      answerJson(response, 200, statusOf({ keys: 1_000_000, hash: null }));
    });
    const { code } = await raftkv(["status", "--endpoints", node.endpoint]);
    expect([code, ...paths]).to.deep.equal([0, "/v1/status"]);
    await raftkv(["status", "--hash", "--endpoints", node.endpoint]);
    expect(paths.slice(1)).to.deep.equal(["/v1/status", "/v1/status?hash=true"]);
  });

  it("shares its warnings with health, which also prints the reason of a /health that passes", async () => {
    const probe = { status: "ok", reason: "ALARM NOSPACE" };
    const node = await start(answerAs(statusOf({ clockAlarm: "n2 is ahead" }), probe));
    const { code, err } = await raftkv(["health", "--endpoints", node.endpoint]);
    expect([code, err]).to.deep.equal([
      0,
      "n1 says: ALARM NOSPACE\na clock is wrong: n2 is ahead. Set the clock, and keep it right with NTP.\n",
    ]);
  });

  it("shows a node before 0.12.0, which health refuses to judge", async () => {
    const { endpoint } = await start(answerAs(statusOf({ runId: undefined, version: "0.11.0" })));
    expect(await raftkv(["status", "--endpoints", endpoint])).to.include({ code: 0 });
    const { code, err } = await raftkv(["health", "--endpoints", endpoint]);
    expect(code).to.equal(5);
    expect(err).to.match(/n1 runs raftkv 0\.11\.0, .* upgrade .*\(UNSUPPORTED_VERSION\)/);
  });

  it("makes health fail if one of the nodes finds that the backup has diverged (B3)", async () => {
    const endpoints = [];
    for (const [name, failure] of [
      ["n1", { code: "BACKUP_DIVERGED", message: "it differs" }],
      ["n2", null],
    ] as const) {
      const backup = { location: "/backup", lagMs: 0, revision: null, timeMs: null, failure };
      const node = await start(answerAs(statusOf({ name, serverId: name, backup })));
      endpoints.push(node.endpoint);
    }
    const { code, err } = await raftkv(["health", "--endpoints", endpoints.join(), PATIENTLY]);
    expect(code, err).to.equal(1);
    expect(err).to.contain("the backup holds writes that the cluster lacks");
  });

  const failing = (code: string, lagMs: number) => ({
    backup: { location: "/backup", lagMs, revision: 1, timeMs: 1, failure: { code, message: "it fails" } },
  });
  const stopped = { fromMs: 1, verifiedMs: 1, findings: [{ kind: "stopped", message: "it has ended" }] };
  for (const [what, status, code] of [
    ["has not answered for a minute", failing("BACKUP_UNAVAILABLE", 60_000), 0],
    ["has not answered for three minutes", failing("BACKUP_UNAVAILABLE", 180_000), 1],
    ["refuses the credentials", failing("BACKUP_DENIED", 0), 1],
    ["is no longer in the settings", { backupPromise: stopped }, 1],
  ] as const)
    it(`makes health exit with ${code} if the backup's location ${what}, and with 0 for --ignore-backup`, async () => {
      const node = await start(answerAs(statusOf(status)));
      const health = (...more: string[]) =>
        raftkv(["health", "--endpoints", node.endpoint, PATIENTLY, ...more]);
      const { err, ...found } = await health();
      expect([found.code, err.includes("(BACKUP_FAILING)")], err).to.deep.equal([code, code === 1]);
      expect(await health("--ignore-backup")).to.include({ code: 0 });
    });

  it("draws a table on a terminal", async () => {
    const node = await start(answerAs(statusOf()));
    const { out } = await raftkv(["status", "--endpoints", node.endpoint], { isTTY: true });
    expect(out.toString()).to.contain("│ n1 ");
  });

  it("shows an unreachable node as a row that says so, and why on stderr", async () => {
    const node = await start(answerAs(statusOf()));
    const dead = await deadEndpoint();
    const { code, out, err } = await raftkv(["status", "--endpoints", `${dead},${node.endpoint}`]);
    expect(code).to.equal(0);
    expect(out.toString()).to.match(new RegExp(`${dead} +unreachable +-`));
    expect(err).to.contain(`${dead} cannot be reached: nothing listens there`);
  });

  for (const command of ["status", "health"])
    it(`tells in ${command} which nodes to start, but only if nobody leads`, async () => {
      let leader: string | null = null;
      const [dead, removed] = [await deadEndpoint(), await deadEndpoint()];
      const members = [{ name: "n2", client: dead }];
      const node = await start((_, response) =>
        answerJson(response, 200, statusOf({ role: "follower", leader, members })),
      );
      const errOf = async (...endpoints: string[]): Promise<string> =>
        (await raftkv([command, "--endpoints", endpoints.join()])).err;
      expect(await errOf(node.endpoint, removed)).to.match(/no leader.* start n2,/);
      leader = "n2";
      expect(await errOf(node.endpoint, dead)).not.to.contain("no leader");
    });

  it("gives one object of one shape for each node with --json", async () => {
    const node = await start(answerAs(statusOf()));
    const dead = await deadEndpoint();
    const { out } = await raftkv(["status", "--json", "--endpoints", `${node.endpoint},${dead}`]);
    const rows = JSON.parse(out.toString()) as Record<string, unknown>[];
    expect(rows).to.have.length(2);
    const [first = {}, second = {}] = rows.sort((a, b) => Number(b["reachable"]) - Number(a["reachable"]));
    expect(first).to.include({
      name: "n1",
      role: "leader",
      term: 3,
      commit: 12,
      applied: 11,
      revision: 9,
      mode: "nosync",
    });
    expect(first).to.include({ hash: "0123456789abcdef0123456789abcdef", reason: null });
    expect(second).to.include({ endpoint: dead, reachable: false, role: null, hash: null });
    expect(Object.keys(second)).to.deep.equal(Object.keys(first));
  });

  it("finds the other members through one endpoint, and names those that do not answer", async () => {
    const other = await start(answerAs(statusOf({ name: "n2", role: "follower" })));
    const dead = await deadEndpoint();
    const members = [
      { name: "n2", serverId: "s2", peer: "127.0.0.1:1", client: other.endpoint },
      { name: "n3", serverId: "s3", peer: "127.0.0.1:2", client: dead },
      { name: "n4", serverId: "s4", peer: "127.0.0.1:3", client: null },
    ];
    const node = await start(answerAs(statusOf({ members })));
    const { out } = await raftkv(["status", "--json", "--endpoints", node.endpoint]);
    const rows = JSON.parse(out.toString()) as Record<string, unknown>[];
    expect(rows.map(({ name, reachable }) => [name, reachable])).to.deep.equal([
      ["n1", true],
      ["n2", true],
      ["n3", false],
    ]);
  });

  it("ignores removed members that are still in cluster.json, and finds members that have moved", async () => {
    const moved = await start(answerAs(statusOf({ name: "n3" })));
    const member = { serverId: "s", peer: "127.0.0.1:1", witness: false };
    const down = await deadEndpoint();
    const members = [
      { ...member, name: "n3", client: moved.endpoint },
      { ...member, name: "n4", client: down },
      { ...member, name: "n5", client: null },
    ];
    const node = await start(answerAs(statusOf({ members })));
    const clients = [node.endpoint, await deadEndpoint(), await deadEndpoint(), down, await deadEndpoint()];
    const nodes = clients.map((client, at) => {
      return { name: `n${at + 1}`, client, peer: "127.0.0.1:1", pid: null, created: true };
    });
    mkdirSync(join(cwd(), ".raftkv"));
    writeCluster(join(cwd(), ".raftkv"), { nodes, stopRequested: false });
    const { out } = await raftkv(["health", "--json"], { cwd: cwd() });
    const rows = JSON.parse(out.toString()) as { name: string; ready: boolean }[];
    expect(rows.map(({ name, ready }) => [name, ready])).to.deep.equal([
      ["n1", true],
      ["n3", true],
      ["n4", false],
      ["n5", false],
    ]);
  });

  it("reports a dead endpoint from --endpoints, as etcdctl does, and adds that no member has its address", async () => {
    const member = { name: "n1", serverId: "s", peer: "127.0.0.1:1", witness: false };
    const members: object[] = [];
    const node = await start((request, response) => {
      if (request.url === "/metrics") response.end("");
      else answerAs(statusOf({ members }))(request, response);
    });
    const removed = await deadEndpoint();
    const down = await deadEndpoint();
    members.push({ ...member, client: node.endpoint }, { ...member, name: "n2", client: down });
    const named = ["--endpoints", `${node.endpoint},${removed}`];
    const why = "nothing listens there, and no member has this address";
    const health = await raftkv(["health", ...named]);
    expect(health.out.toString()).to.match(new RegExp(`^- +${removed} +no +no +${why}$`, "m"));
    expect(health.err).to.equal(`error: not ready: ${removed}, n2 (NOT_READY)\n`);
    expect(health.code).to.equal(1);
    const status = await raftkv(["status", ...named]);
    expect(status.err).to.contain(`${removed} cannot be reached: ${why}\n`);
    expect(status.err).to.contain("n2 cannot be reached: nothing listens there\n");
    expect(status.code).to.equal(0);
    const top = await raftkv(["top", "--once", "--interval", "10ms", PATIENTLY, ...named]);
    expect(top.out.toString()).to.contain(`${removed} is down: ${why}\n`).and.to.contain("1 of 3 nodes up");
    expect(top.code).to.equal(0);
  });

  it("says so when the endpoints are of two clusters, and does not compare their nodes", async () => {
    const one = await start(answerAs(statusOf({ clusterId: "c1" })));
    const two = await start((_, response) =>
      answerJson(
        response,
        200,
        statusOf({ clusterId: "c2", name: "m1", stateHash: "ff", stateHashIndex: 11 }),
      ),
    );
    for (const command of [["status"], ["health"], ["admin", "hash"], ["admin", "checkpoint"]]) {
      const { code, err } = await raftkv([...command, "--endpoints", `${one.endpoint},${two.endpoint}`]);
      expect(err).to.match(
        /the endpoints belong to 2 clusters, not one: .*of cluster c2; .*of cluster c1 \(MIXED_CLUSTERS\)/,
      );
      expect(code).to.equal(2);
    }
  });

  it("admin hash exits with 1 only when two members have different hashes at the same index", async () => {
    const hashes = (stateHash: string, stateHashIndex: number, name: string) =>
      start(answerAs(statusOf({ name, stateHash, stateHashIndex })));
    const nodes = [await hashes("aa", 7, "n1"), await hashes("bb", 8, "n2"), await hashes("cc", 7, "n3")];
    const [one, two, three] = nodes.map(({ endpoint }) => endpoint);
    const apart = await raftkv(["admin", "hash", "--endpoints", `${one},${two}`]);
    expect(apart.err).to.match(/cannot be compared/);
    expect(apart.code).to.equal(0);
    const different = await raftkv(["admin", "hash", "--endpoints", `${one},${two},${three}`]);
    expect(different.err).to.match(/n1 and n3 differ at index 7 \(HASHES_DIFFER\)/);
    expect(different.code).to.equal(1);
  });

  const busy = [
    ["Too Many Connections", "", "it has too many connections"],
    [
      "Service Unavailable",
      "too many HTTP requests are in progress\n",
      "too many HTTP requests are in progress",
    ],
    ["Service Unavailable", '{"error":"this node does not serve"}', "this node does not serve"],
  ] as const;
  for (const [phrase, body, says] of busy) {
    it(`says why a node answers 503, and so does health: ${says}`, async () => {
      const node = await start((_, response) => response.writeHead(503, phrase).end(body));
      for (const command of ["status", "health"]) {
        const { out, err } = await raftkv([command, "--endpoints", node.endpoint]);
        expect(out.toString() + err, command).to.contain(says);
      }
    });
  }

  const broken: Readonly<Record<string, Parameters<typeof fakeNode>[0]>> = {
    "an answer that is not JSON": (_, response) => response.end("<html>"),
    "JSON that is no status": (_, response) => answerJson(response, 200, { name: 7 }),
    "HTTP 503": (_, response) => answerJson(response, 503, {}),
    "a connection that is cut": (request) => request.socket.destroy(),
    "no answer at all": () => undefined,
  };
  for (const [what, answer] of Object.entries(broken)) {
    it(`treats ${what} as unreachable, and exits with 3 when no node is left`, async () => {
      const node = await start(answer);
      const { code, out, err } = await raftkv(["status", "--endpoints", node.endpoint, "--timeout", "300ms"]);
      expect(out.toString()).to.contain("unreachable");
      expect(err).to.match(/error: no node answers \(UNAVAILABLE\)\n$/);
      expect(code).to.equal(3);
    });
  }
});
