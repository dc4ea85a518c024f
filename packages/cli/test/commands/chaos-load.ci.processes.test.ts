import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { chaos, examplePath, onlyOnLinux } from "../support/chaos.js";
import { RAFTKV } from "../support/process.js";

const KV = [process.execPath, ...RAFTKV, "kv"].map((word) => `'${word}'`).join(" ");

/** Runs the guide's HTTP service with its load and its check. */
async function shop(faults: string, ...words: string[]) {
  const [port] = await freePorts(1);
  const curl = `curl -sS --fail-with-body --noproxy '*' 127.0.0.1:${port}`;
  const flags = [`--faults=${faults}`, `--load=${curl}/buy`, `--check-each=echo auditing; ${curl}/audit`];
  return chaos([...flags, "--", process.execPath, examplePath("shop"), ...words], { PORT: String(port) });
}

/** Returns the arguments for a service that connects as `client`, runs `source`, and stays up. */
function serviceOf(source: string): string[] {
  const file = join(temporaryDirectory(), "service.mjs");
  const head = `import { connect } from "${import.meta.resolve("@raftkv/client")}";
    import { setTimeout as sleep } from "node:timers/promises";
    const endpoints = process.env.RAFTKV_ENDPOINTS, client = await connect({ endpoints, timeoutMs: 30000 });`;
  writeFileSync(file, `${head} setInterval(() => {}, 1000); ${source}`);
  return ["--", process.execPath, file];
}

describe("a service under raftkv chaos", () => {
  onlyOnLinux();

  it("gets work from --load, and is checked before and after a fault", async () => {
    const run = await shop("kill-all");
    await run.ends(
      0,
      /check passed[^]*kill-all ended[^]*check passed[^]*^the program, its load and its check made [1-9][^]*^PASS/m,
    );
    expect(run.output()).not.to.match(/^auditing/m);
  });

  it("is blamed for the one fault after which its check fails @long", async () => {
    const run = await shop("kill-all,crash", "careless");
    await run.ends(
      1,
      /^\d+ tickets have \d+ bills$[^]*^FAIL: .* did not pass for 60 s, .*; that came after crash$/m,
    );
    const page = readFileSync(/^page: +(.*)/m.exec(run.output())?.[1] ?? "", "utf8");
    expect(page).to.match(/<h2>What the check printed<\/h2><pre>auditing[^<]*tickets have/);
  });

  it("is refused a load without a check", () =>
    chaos(["--load=true", "--", "true"]).ends(2, /--load needs --check-each or --check/));

  it("meets no fault if its load always fails, at once or after a while, and shows the load's output @long", async () => {
    const failing = async (load: string): Promise<void> => {
      const run = chaos([
        `--load=echo reason; ${load}`,
        "--check=true",
        ...serviceOf('await client.get("k")'),
      ]);
      await run.ends(
        3,
        /^reason$[^]*^INCOMPLETE: the load .* before the first fault, and last exited with 7$/m,
      );
      expect(run.output()).not.to.contain("began to crash");
    };
    await Promise.all([failing("echo last; exit 7"), failing("sleep 8; exit 7")]);
  });

  it("fails if its load fails or hangs for good after a fault, under either check @long", async () => {
    const breaking = async (check: string, then: string, how: string): Promise<void> => {
      const cwd = temporaryDirectory();
      const load = `--load=if [ -e broken ]; then echo reason; ${then}; fi`;
      const run = chaos(["--faults=pause", load, check, ...serviceOf('await client.get("k")')], {}, cwd);
      await until("the fault has struck", () => run.output().includes("paused the leader"));
      writeFileSync(join(cwd, "broken"), "");
      await run.ends(1, new RegExp(`^reason$[^]*^FAIL: .* the load .* ${how}; that came after pause$`, "m"));
    };
    await Promise.all([
      breaking("--check-each=true", "exit 7", "last exited with 7"),
      breaking("--check=true", "sleep 1000", "hung"),
    ]);
  });

  it("fails if each run of its load takes long, and fails @long", () =>
    chaos([
      "--faults=kill-all",
      "--load=sleep 30; exit 7",
      "--check=true",
      ...serviceOf('await client.get("k")'),
    ]).ends(1, /^FAIL: .* the load .* last exited with 7/m));

  it("passes with a load that runs for ever @long", () =>
    chaos([
      "--faults=kill-all",
      "--load=sleep 1000",
      "--check-each=true",
      ...serviceOf('await client.get("k")'),
    ]).ends(0, /^PASS/m));

  it("gets no verdict without a request, even if its check makes one through an IPv6 socket @long", async function () {
    const server = createServer().listen(0, "::ffff:127.0.0.1");
    skipFor(
      this,
      await once(server, "listening").then(
        () => null,
        () => "the machine has no IPv6",
      ),
    );
    server.close();
    const url =
      '"http://[::ffff:127.0.0.1]:" + process.env.RAFTKV_ENDPOINTS.split(":").pop() + "/kv/?prefix"';
    const check = `--check-each='${process.execPath}' -e 'fetch(${url}).then((r) => process.exit(r.ok ? 0 : 1))'`;
    await chaos(["--faults=kill-all", check, ...serviceOf("")]).ends(
      3,
      /check passed[^]*^INCOMPLETE: the program made no request/m,
    );
  });

  it("is frozen alone, although its load calls the cluster too @long", () =>
    chaos([
      "--faults=freeze",
      `--load=${KV} put k v`,
      "--check-each=true",
      ...serviceOf('await client.get("k")'),
    ]).ends(0, /freeze ended\n[^]*^PASS/m));

  for (const [flag, counted] of [
    ["check-each", "the program and its check made [1-9]\\d*"],
    ["check", "the program made 0"],
  ])
    it(`gets no verdict without a request, even if --${flag} makes some @long`, () =>
      chaos(["--faults=kill-all", `--${flag}=${KV} put k v; sleep 1`, ...serviceOf("")]).ends(
        3,
        new RegExp(`^${counted} [^]*^INCOMPLETE: the program made no request.* --load$`, "m"),
      ));

  const watch = `{ method: "POST", body: '{"create_request":{"key":"aw=="}}' }`;
  for (const [deed, source] of [
    ["reads", 'await client.get("k")'],
    ["watches", 'for await (const event of client.watch("k"));'],
    [
      "watches by etcd's API",
      `globalThis.watch = await fetch("http://" + endpoints.split(",")[0] + "/v3/watch", ${watch})`,
    ],
  ] as const)
    it(`passes if it only ${deed} @long`, () =>
      chaos(["--faults=kill-all", "--check-each=true", ...serviceOf(source)]).ends(
        0,
        /^the program made 0 writes; --load gives it work$/m,
      ));

  it("is crashed first, mostly during its work, and gets a quiet period of 15 s with a default lock @long", async () => {
    const source = `for (let at = 0; at < 12; at += 1) await client.put("default", "v");
      console.log("at work");
      void client.lock("lock").catch(() => {});
      for (;; await sleep(100)) await client.put("k", "v");`;
    const run = chaos(["--faults=kill-all,crash", "--check=true", ...serviceOf(source)]);
    await run.ends(0, /crash ended[^]*killed all nodes[^]*a quiet period of 15 s began/);
    const runs = run.output().split("was killed by the fault crash").slice(0, -1);
    expect(runs.filter((text) => text.includes("at work")).length).to.be.above(runs.length / 2);
  });

  it("gets a calm that outlasts the lock of a crashed run, but not a lease of an hour @long", async () => {
    const source = `await client.lease({ ttlSeconds: 3600 });
      void client.lock("lock", { ttlSeconds: 30 }).then(() => console.log("locked"));
      for (;; await sleep(100)) await client.put("k", "v");`;
    const run = chaos(["--faults=crash", "--check=true", ...serviceOf(source)]);
    await run.ends(0, /a quiet period of [34]\d s began\n[^]*^locked$[^]*was stopped with SIGTERM/m);
  });

  it("has a page that folds its lock, and whose command gives a shell the same words @long", async () => {
    const page = join(temporaryDirectory(), "page.html");
    const check = "true 'a\tb'\n# \r \u001b é \u202e";
    const service = serviceOf(
      'await (await client.lock("lock")).release(); await client.put("own", new Uint8Array([255]))',
    );
    await chaos(["--faults=kill-all", `--report=${page}`, `--check-each=${check}`, ...service]).ends(
      0,
      /^PASS/m,
    );
    const html = readFileSync(page, "utf8");
    expect(html).to.match(/put own = 0xff<\/div><details><summary>2 writes of locks and queues/);
    const again = /again: .*? chaos ([^]*?)<\/pre>/.exec(html)?.[1]?.replaceAll("&quot;", '"');
    const words = execFileSync("sh", ["-c", `printf '%s\\0' ${again}`], { encoding: "utf8" }).split("\0");
    expect(words.slice(-6, -1)).to.deep.equal(["--check-each", check, ...service]);
  });
});
