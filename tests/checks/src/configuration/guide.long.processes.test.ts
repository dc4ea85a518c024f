import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { PATIENTLY, closeWithTest, skipWithout, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { BIN, Reader, SHELL_BLOCKS } from "./reader.js";

/** Only the guide's last block needs TLS and users. */
const TLS_SCRIPT = SHELL_BLOCKS.at(-1) ?? "";

/** Returns a function that runs a bash script, in which `raftkv` is this build's command, and returns its output. */
function shellIn(cwd: string, variables: Record<string, string>) {
  const env = { ...process.env, ...variables, NODE: process.execPath, BIN, no_proxy: "*" };
  return async (script: string): Promise<string> => {
    const withCommand = `raftkv() { "$NODE" "$BIN" "$@"; }\n${script}`;
    const { stdout } = await promisify(execFile)("bash", ["-ec", withCommand], { cwd, env });
    return stdout;
  };
}

/** Appends numbers to the value of the key "list" over HTTP, by a read and then a write with If-Match. */
class ListWriters {
  readonly acknowledged = ["start"];
  /** These items were sent but got no definite answer, so the list may or may not have them. */
  readonly unknown = new Set<string>();
  /** The writers stop when this many items are acknowledged. */
  goal = Infinity;
  #lastItem = 0;

  async runWriter(endpoints: readonly string[]): Promise<void> {
    while (this.acknowledged.length < this.goal) {
      this.#lastItem += 1;
      const url = `http://${endpoints[this.#lastItem % endpoints.length]}/kv/list`;
      await this.#append(String(this.#lastItem), url).catch(() => undefined);
    }
  }

  async #append(item: string, url: string): Promise<void> {
    const read = await fetch(url);
    const body = `${await read.text()} ${item}`;
    const headers = { "if-match": read.headers.get("etag") ?? "" };
    this.unknown.add(item);
    const { status } = await fetch(url, { method: "PUT", body, headers });
    if (status !== 504) this.unknown.delete(item);
    if (status === 200) this.acknowledged.push(item);
  }
}

describe("the guide to configuration", () => {
  before(function () {
    skipWithout(this, "curl");
  });

  it("releases a file to a shell program, and takes a bad release back", async () => {
    const cluster = await startCluster({ nodes: 3 });
    const reader = await Reader.of(cluster);
    expect(await reader.types("POOL=20")).to.match(/^\+ shop\/DB_HOST\n\+ shop\/POOL\n2 added/);
    const program = reader.starts("config run");
    await program.prints(/serving with 20 connections to db.internal/);
    expect(await reader.types("config status")).to.match(/ up\nevery copy runs revision \d+\n$/);
    const [undo = ""] = /raftkv kv undo \d+/.exec(await reader.types("POOL=0")) ?? [];
    await program.prints(/exited with 1, so this copy keeps the turn/);
    await reader.runs(undo);
    await program.prints(/keeps the turn.*serving with 20 /s);
    expect(await reader.types("config show")).to.match(
      /^DB_HOST: db.internal\nPOOL: 20\n\+ staging\/DB_HOST/,
    );
    await reader.starts("--to shop.json").prints(/"POOL": 20/);
    expect(await reader.types("?ttl=2h")).to.contain('{"key":"offers/sale","value":"on"');
    await reader.types("If-Match");
    expect(await reader.runs("raftkv kv get offers/currency")).to.equal("CHF");
  });

  it("has nginx follow its upstreams, and curl a key, across a killed leader", async function () {
    skipWithout(this, "nginx");
    const cluster = await startCluster({ nodes: 3, processes: true });
    const reader = await Reader.of(cluster);
    const [proxy, a, b, c] = ["8080", "8081", "8082", "8083"].map((port) => reader.local(port));
    const answer = async (): Promise<string> => {
      const reply = await fetch(`http://127.0.0.1:${proxy}`, { headers: { connection: "close" } });
      return reply.ok ? reply.text() : `${reply.status}`;
    };
    const servedBy = (...wanted: unknown[]) =>
      until(`nginx is served by ${wanted.join()}`, async () => {
        const answers = new Set(await Promise.all(Array.from({ length: 8 }, answer)));
        return answers.size === wanted.length && wanted.every((one) => answers.has(String(one)));
      });
    await reader.types("POOL=20");
    const loop = reader.starts("?wait=30s");
    const watcher = reader.starts("nginx.conf");
    // nginx leaves the reader's process group, so it is stopped by its own pid.
    const pid = await until(
      "nginx runs",
      () => Number(readFileSync(`${reader.cwd}/nginx.pid`, "utf8")) || null,
    );
    closeWithTest({ close: () => void process.kill(pid, "SIGTERM") });
    await servedBy(502);
    const instances = reader.starts("raftkv register");
    await servedBy(a, b);
    await loop.prints(/POOL is 20/);

    await cluster.kill((await cluster.leader()).name);
    await cluster.leader();
    await reader.types("POOL=0");
    const third = reader.startsScript(
      "raftkv register services/web/c 127.0.0.1:8083 --check http://127.0.0.1:8083 -- node web.cjs 8083",
    );
    await servedBy(a, b, c);
    await instances.close();
    await servedBy(c);
    await third.close();
    await until("no upstream is left", () => readFileSync(`${reader.cwd}/web.conf`, "utf8").includes("down"));
    await loop.prints(/POOL is 0/);
    expect(loop.output).to.equal("POOL is 20\nPOOL is 0\n");
    await reader.runs('nginx -p "$PWD" -c nginx.conf -e error.log -t');
    expect(watcher.output).not.to.contain("has exited");
  });

  it("has curl follow a key into a new cluster that has reached the same revision", async () => {
    const endpoints = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const reader = await Reader.of({ endpoints });
    const loop = reader.starts("?wait=30s");
    for (const pool of [20, 50]) {
      const node = reader.startsScript(
        `raftkv node start --init --name n1 --data-dir d${pool} --listen-client ${endpoints[0]} --listen-peer 127.0.0.1:8080 --initial-cluster n1=127.0.0.1:8080`,
      );
      expect(await reader.runs(`raftkv kv put shop/POOL ${pool} --json ${PATIENTLY}`)).to.contain(
        '"revision":2',
      );
      await loop.prints(new RegExp(`POOL is ${pool}`));
      await node.close();
    }
    expect(loop.output).to.equal("POOL is 20\nPOOL is 50\n");
  });

  it("loses no update with If-Match when the leader is killed", async () => {
    const cluster = await startCluster({ nodes: 3, processes: true });
    const client = await cluster.connect();
    await client.put("list", "start");
    const list = new ListWriters();
    const writers = Array.from({ length: 6 }, () => list.runWriter(cluster.endpoints));
    closeWithTest({ close: () => void (list.goal = 0) });
    await until("the writers are under way", () => list.acknowledged.length > 40);
    await cluster.kill((await cluster.leader()).name);
    list.goal = list.acknowledged.length + 40;
    await Promise.all(writers);
    const items = (await client.get("list"))?.text().split(" ");
    expect(items?.filter((item) => !list.unknown.has(item))).to.have.members(list.acknowledged);
  });

  it("runs as printed with TLS and users, who get only what their roles allow (A1, A3)", async () => {
    const cwd = temporaryDirectory();
    const [port, peer] = await freePorts(2);
    await shellIn(cwd, {})(`raftkv setup n1=127.0.0.1:${port}:${peer} --dir s`);
    const shell = shellIn(cwd, { RAFTKV_CLIENT_DIR: `${cwd}/s/clients/root`, BILLING_PASSWORD: "pass:wört" });
    const node = spawn(process.execPath, [BIN, "node", "start", "--config", "s/nodes/n1/raftkv.yaml"], {
      cwd,
      stdio: "ignore",
    });
    const ended = once(node, "exit");
    closeWithTest({
      async close() {
        node.kill("SIGKILL");
        await ended;
      },
    });
    await shell(`patiently() { raftkv "$@" ${PATIENTLY}; }
      patiently auth status
      patiently role add invoices
      patiently role allow invoices read config/currency
      patiently role allow invoices write inbox
      echo "$BILLING_PASSWORD" > password
      patiently user add billing --new-password-file password
      patiently user grant billing invoices`);
    const block = TLS_SCRIPT.replaceAll("10.0.0.1:7401", `127.0.0.1:${port}`);
    expect(await shell(block)).to.match(/^\{"revision":\d+\}\nEUR$/);

    // The block's first line defines `tls`, curl's options for the root's certificate. `ask` prints the HTTP status.
    const [defineTls] = block.split("\n");
    const requests = [
      { status: 200, command: "billing inbox -T large" },
      { status: 200, command: "ask inbox; cmp large answer" },
      { status: 413, command: "ask inbox -T huge" },
      { status: 403, command: "billing inbox" },
      { status: 403, command: "billing 'config/?prefix'" },
      { status: 403, command: "billing config/currency -X DELETE" },
      { status: 403, command: "billing inbox -X PUT -H 'If-Match: *'" },
      { status: 401, command: "ask inbox --user billing:wrong" },
    ];
    for (const version of ["--http1.1", ""]) {
      const statuses = await shell(`${defineTls}
        ask() { curl -s ${version} "\${tls[@]}" -o answer -w '%{http_code} ' "\${@:2}" "https://127.0.0.1:${port}/kv/$1"; }
        billing() { ask "$@" --user "billing:$BILLING_PASSWORD"; }
        head -c 1500000 /dev/urandom > large; cat large large > huge
        ${requests.map(({ command }) => command).join("\n")}`);
      expect(statuses, version).to.equal(requests.map(({ status }) => `${status} `).join(""));
    }
    expect(await shell(`raftkv kv history inbox ${PATIENTLY}`)).to.contain("billing");
  });
});
