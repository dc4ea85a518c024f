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
const BLOCKS = [
  ...readFileSync(inRepository("docs/configuration.md"), "utf8").matchAll(/```sh\n(.*?)```/gs),
].map(([, block = ""]) => block);

function shellIn(cwd: string, variables: Record<string, string>) {
  const env = { ...process.env, ...variables, NODE: process.execPath, BIN, no_proxy: "*" };
  return async (script: string): Promise<string> =>
    (await promisify(execFile)("bash", ["-ec", `raftkv() { "$NODE" "$BIN" "$@"; }\n${script}`], { cwd, env }))
      .stdout;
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
    const script = BLOCKS.slice(0, -1)
      .join("")
      .replaceAll(/127\.0\.0\.1:740(\d)/g, (_, at) => cluster.endpoint(`n${at}`));
    expect(await shell(script)).to.contain('{"key":"shop/sale","value":"on"');
    const client = await cluster.connect();
    expect((await client.getRange({ prefix: "shop/" })).entries.map((entry) => entry.text())).to.deep.equal([
      "db.internal",
      "04109",
      "EUR",
    ]);

    await client.put("list", "start");
    const [acknowledged, unknown] = [["start"], new Set<string>()];
    let count = 0;
    const update = async (item: string, url: string): Promise<void> => {
      const read = await fetch(url);
      const [body, headers] = [
        `${await read.text()} ${item}`,
        { "if-match": read.headers.get("etag") ?? "" },
      ];
      unknown.add(item);
      const { status } = await fetch(url, { method: "PUT", body, headers });
      if (status !== 504) unknown.delete(item);
      if (status === 200) acknowledged.push(item);
    };
    let goal = Infinity;
    const writers = Array.from({ length: 6 }, async () => {
      while (acknowledged.length < goal)
        await update(String((count += 1)), `http://${cluster.endpoints[count % 3]}/kv/list`).catch(
          () => undefined,
        );
    });
    closeWithTest({ close: () => void (goal = 0) });
    await until("the writers are under way", () => acknowledged.length > 40);
    await cluster.kill((await cluster.leader()).name);
    goal = acknowledged.length + 40;
    await Promise.all(writers);
    expect(
      (await client.get("list"))
        ?.text()
        .split(" ")
        .filter((item) => !unknown.has(item)),
    ).to.have.members(acknowledged);
  });

  it("runs as printed with TLS and users, who get only what their roles allow (A1, A3)", async () => {
    const [cwd, [port, peer]] = [temporaryDirectory(), await freePorts(2)];
    await shellIn(cwd, {})(`raftkv setup n1=127.0.0.1:${port}:${peer} --dir s`);
    const shell = shellIn(cwd, { RAFTKV_CLIENT_DIR: `${cwd}/s/clients/root`, BILLING_PASSWORD: "pass:wört" });
    const node = spawn(process.execPath, [BIN, "node", "start", "--config", "s/nodes/n1/raftkv.yaml"], {
      cwd,
      stdio: "ignore",
    });
    const ended = once(node, "exit");
    closeWithTest({ close: async () => void (node.kill("SIGKILL"), await ended) });
    await shell(`raftkv auth enable --create-root --timeout 2m
      raftkv role add invoices; raftkv role allow invoices read config/currency; raftkv role allow invoices write inbox
      echo "$BILLING_PASSWORD" > password; raftkv user add billing --new-password-file password; raftkv user grant billing invoices`);
    const block = (BLOCKS.at(-1) ?? "").replaceAll("10.0.0.1:7401", `127.0.0.1:${port}`);
    expect(await shell(block)).to.match(/^\{"revision":\d+\}\nEUR$/);
    for (const version of ["--http1.1", ""]) {
      const statuses = await shell(`${block.split("\n")[0]}
        ask() { curl -s ${version} "\${tls[@]}" -o answer -w '%{http_code} ' "\${@:2}" "https://127.0.0.1:${port}/kv/$1"; }
        billing() { ask "$@" --user "billing:$BILLING_PASSWORD"; }
        head -c 1500000 /dev/urandom > large; cat large large > huge
        billing inbox -T large; ask inbox; cmp large answer; ask inbox -T huge
        billing inbox; billing 'config/?prefix'; billing config/currency -X DELETE; billing inbox -X PUT -H 'If-Match: *'
        ask inbox --user billing:wrong`);
      expect(statuses, version).to.equal("200 200 413 403 403 403 403 401 ");
    }
    expect(await shell("raftkv kv history inbox")).to.contain("billing");
  });
});
