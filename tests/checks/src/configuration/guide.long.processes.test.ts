import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";

const inRepository = (path: string): string => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
const BIN = inRepository("packages/cli/bin/raftkv.cjs");
const GUIDE = readFileSync(inRepository("docs/configuration.md"), "utf8");
const SHELL_BLOCKS = [...GUIDE.matchAll(/```sh\n(.*?)```/gs)].map(([, block = ""]) => block);
/** Only the guide's last block needs TLS and users. */
const PLAIN_SCRIPT = SHELL_BLOCKS.slice(0, -1).join("");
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
    if (spawnSync("curl", ["--version"]).status === 0) return;
    console.log("      skipped: curl is not installed");
    this.skip();
  });

  it("runs as printed, and its If-Match loses no update when the leader is killed", async () => {
    const cluster = await startCluster({ nodes: 3, processes: true });
    const shell = shellIn(temporaryDirectory(), { RAFTKV_ENDPOINTS: cluster.endpoints.join() });
    const script = PLAIN_SCRIPT.replaceAll(/127\.0\.0\.1:740(\d)/g, (_, at) => cluster.endpoint(`n${at}`));
    expect(await shell(script)).to.contain('{"key":"shop/sale","value":"on"');
    const client = await cluster.connect();
    expect((await client.getRange({ prefix: "shop/" })).entries.map((entry) => entry.text())).to.deep.equal([
      "db.internal",
      "04109",
      "EUR",
    ]);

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
    await shell(`raftkv auth enable --create-root --timeout 2m
      raftkv role add invoices
      raftkv role allow invoices read config/currency
      raftkv role allow invoices write inbox
      echo "$BILLING_PASSWORD" > password
      raftkv user add billing --new-password-file password
      raftkv user grant billing invoices`);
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
    expect(await shell("raftkv kv history inbox")).to.contain("billing");
  });
});
