import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NUMERIC_SETTINGS, SETTINGS, flagOf } from "@raftkv/node";
import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { COMMANDS as COMMAND_GROUPS } from "../../dist/commands.js";
import { raftkv } from "../support/captured.js";

const COMMANDS = [
  "cluster start",
  "cluster status",
  "cluster stop",
  "cluster kill",
  "cluster start-node",
  "node start",
  "kv put",
  "kv get",
  "kv del",
  "kv range",
  "kv watch",
  "kv txn",
  "config apply",
  "config show",
  "config watch",
  "config run",
  "lease grant",
  "lease revoke",
  "lease keep-alive",
  "lease ttl",
  "lease list",
  "lock",
  "elect",
  "routes list",
  "export",
  "import",
  "health",
  "top",
  "bench",
  "chaos",
  "admin checkpoint",
  "admin compact",
  "admin hash",
  "admin history",
  "admin leases",
  "quota set",
  "quota list",
  "quota remove",
  "wal verify",
  "wal dump",
  "status",
];

describe("raftkv --help", () => {
  for (const command of COMMANDS) {
    it(`${command} explains every option and gives an example`, async () => {
      const { code, out } = await raftkv([...command.split(" "), "--help"]);
      const text = out.toString();
      expect(code).to.equal(0);
      expect(text).to.match(new RegExp(`^raftkv ${command}`));
      expect(text).to.contain("Examples:");
      const examples = text.split("Examples:\n")[1]?.trimEnd().split("\n\n")[0] ?? "";
      for (const line of examples.split("\n"))
        expect(line, "a command that is broken in two").to.match(/^ {6}\S|^ {2}.*\braftkv\b/);
      const listed = text.slice(0, text.indexOf("Examples:")).split("\n");
      const options = listed.filter((line) => /^ {2,6}(?:-\w, )?--/.test(line));
      for (const line of options) expect(line, "an option without a description").to.match(/--\S+ {2,}\S/);
    });
  }

  it("lists the exit codes, and the commands", async () => {
    const { code, out } = await raftkv(["--help"]);
    expect(code).to.equal(0);
    expect(out.toString()).to.match(/Exit codes:\n +0 +done/);
    for (const command of Object.keys(COMMAND_GROUPS))
      expect(out.toString()).to.contain(`raftkv ${command} `);
  });

  it("groups the commands by task", async () => {
    const help = String((await raftkv(["--help"])).out);
    expect(help).to.match(
      /\n\nRecover:\n {2}raftkv recover .*\n {2}raftkv backup .*\n {2}raftkv snapshot .*\n\nInspect:\n/,
    );
  });

  it("leaves `queue show` out", async () => {
    expect(String((await raftkv(["queue", "--help"])).out))
      .to.contain("queue jobs")
      .and.not.contain("queue show");
  });

  it("is also `raftkv help`, and `--version` is a version", async () => {
    expect((await raftkv(["help"])).code).to.equal(0);
    expect((await raftkv(["help", "kv", "put"])).out.toString()).to.match(/^raftkv kv put <key> <value>\n/);
    expect((await raftkv(["--version"])).out.toString()).to.match(/^\d+\.\d+\.\d+\n$/);
  });
});

describe("raftkv node start --help", () => {
  const allFlags = ["config", ...Object.keys(SETTINGS), ...Object.keys(NUMERIC_SETTINGS)].map(flagOf);

  async function settingsIn(flag: string): Promise<string[]> {
    const { code, out } = await raftkv(["node", "start", flag]);
    expect(code).to.equal(0);
    const listed = out.toString().match(/(?<=^ {6})--[\w-]+(?= {2})/gm) ?? [];
    return listed.filter((name) => allFlags.includes(name));
  }

  it("shows about 30 common settings", async () => {
    const shown = await settingsIn("--help");
    expect(shown).to.have.length.within(25, 35);
    expect(shown).to.include.members(["--name", "--election-timeout-ms"]).and.not.include("--tick-ms");
  });

  it("shows the settings that settings.md calls common", async () => {
    const page = readFileSync(new URL("../../../../docs/reference/settings.md", import.meta.url), "utf8");
    const listed = page.split("\n## Advanced settings")[0]?.match(/(?<=^\| `)--[\w-]+/gm) ?? [];
    expect(await settingsIn("--help")).to.deep.equal(["--config", ...listed]);
  });

  it("shows every setting once with --help-all, the common ones first", async () => {
    const [common, all] = [await settingsIn("--help"), await settingsIn("--help-all")];
    expect(all).to.have.members(allFlags);
    expect(all.slice(0, common.length)).to.deep.equal(common);
  });

  it("hides no flag from the parser", async () => {
    // The form with `=` goes through yargs, and the last word makes it report every unknown flag.
    const { err } = await raftkv(["node", "start", ...allFlags.map((flag) => `${flag}=true`), "--nope"]);
    expect(err).to.match(/^error: unknown argument: --nope;/);
    const hidden = await raftkv(["node", "start", "--tick-ms=0"]);
    expect(hidden.err).to.match(/^error: --tick-ms is "0", but must be/);
  });
});

describe("raftkv node start --check", () => {
  const cwd = directoryForEachTest();

  it("prints each setting with its source, creates nothing, and exits with 0", async () => {
    const dataDir = join(cwd(), "n1");
    const config = join(cwd(), "n1.yaml");
    const [client, peer] = ["127.0.0.1:29401", "127.0.0.1:29501"];
    writeFileSync(
      config,
      `name: n1\ndata-dir: ${dataDir}\ninit: true\ntick-ms: 20\ninitial-cluster: n1=${peer}\n`,
    );
    const args = ["--config", config, "--check", "--listen-client", client, "--listen-peer", peer];
    const world = { env: { RAFTKV_TICK_MS: "15", RAFTKV_TICKMS: "1" } };
    const { code, err, out } = await raftkv(["node", "start", ...args], world);
    expect(code, err).to.equal(0);
    expect(out.toString()).to.match(/^tick-ms +15 +RAFTKV_TICK_MS$/m);
    expect(out.toString()).to.match(/^listen-client +127\.0\.0\.1:29401 +--listen-client$/m);
    expect(out.toString()).to.contain(`${config}:1: name`);
    expect(out.toString()).to.contain(`n1 can start in ${dataDir}, and begins a new cluster\n`);
    expect(err).to.contain("note: RAFTKV_TICKMS is not a setting, and has no effect\n");
    expect(readdirSync(cwd())).to.deep.equal(["n1.yaml"]);
  });
});

describe("a wrong command line exits with 2 and says what is wrong:", () => {
  const wrong: readonly (readonly [string, RegExp])[] = [
    ["", /missing command: use cluster, node, kv, .* or completion/],
    ["xyzzy", /unknown command: xyzzy; see `raftkv --help`/],
    ["stauts", /unknown command: stauts; did you mean `raftkv status`\?/],
    [
      "kv",
      /kv needs a command: put, get, del, incr, ls, range, watch, txn, history, undo, undelete, revert or usage/,
    ],
    [
      "kv nope",
      /unknown command: nope; use put, get, del, incr, ls, range, watch, txn, history, undo, undelete, revert or usage/,
    ],
    ["node stop now", /unknown command: stop; use start/],
    ["kv put", /KEY and VALUE are missing: raftkv kv put <key> <value>/],
    ["kv put k", /error: VALUE is missing: raftkv kv put <key> <value>/],
    ["kv put k -x", /-x, goes after --/],
    ["kv put k v extra", /unknown argument: extra/],
    ["kv put k v --nope", /unknown argument: --nope/],
    ["kv put k v --nope=1", /unknown argument: --nope=1/],
    ["kv put k v --no-json", /unknown argument: --no-json/],
    ["kv put k v --timeout", /--timeout needs a value/],
    ["kv put k v --timeout 5", /--timeout is "5"/],
    ["kv put k v --timeout -5s", /--timeout is "-5s"/],
    ["kv put k v --json=yes", /--json is "yes"/],
    ["node start --client-cert-auth=", /--client-cert-auth is ""/],
    ["kv undo 5 --dry-run=", /--dry-run is ""/],
    ["kv undo 5 --dry-run=yes", /--dry-run is "yes"/],
    ["kv undo 5 --dryRun=1", /--dryRun is "1"/],
    ["import f --if-absent=True", /--if-absent is "True"/],
    ["kv get", /KEY is missing: raftkv kv get <key>/],
    ["kv get k --endpoints nope", /--endpoints is "nope", but must be HOST:PORT/],
    ["kv get k", /give --endpoints HOST:PORT,… or set RAFTKV_ENDPOINTS/],
    ["member add n4 --peer 0.0.0.0:7501", /--peer is "0\.0\.0\.0:7501", but .* that others can connect to/],
    ["member update n4 --peer [::]:7501", /--peer is "\[::\]:7501", but .* that others can connect to/],
    ["kv del a --prev true", /write --prev=true, or put -- before true/],
    ["kv del --prev False z", /write --prev=false/],
    ["kv del --prev 1 2024/report", /write --prev=true/],
    ["kv del a --prev y", /write --prev=true/],
    ["kv del a --prev true\r", /write --prev=true/],
    ["kv del /a --prev 1", /write --prev=true/],
    ["role allow r read a --prefix yes", /write --prefix=true/],
    ["kv range --keys-only true", /write --keys-only=true/],
    ["kv del a \u2014prefix", /typographic dash: write --prefix/],
    ["kv del a b --end c", /END is given twice/],
    ["kv --prev put del x", /--prev must stand after the command's name/],
    ["kv --prefix del a", /--prefix must stand after the command's name/],
    ["kv put k ---", /such as ---, goes after --/],
    ["kv put k -----BEGIN\nsecret", /^(?!.*secret).*goes after --/s],
    ["kv put k -h", /type `raftkv kv put --help` alone/],
    ["kv get k --version 1", /use --revision/],
    ["kv history --by -x", /write --by=VALUE/],
    ["config apply f --into p -- --dry-run", /unknown argument: --dry-run/],
    ["lease revoke 0000000000000010", /hexadecimal.*write 16/],
    ["lease ttl 000000000000001f", /hexadecimal.*write 31/],
    ["lease keep-alive 694d77aa9e38260f", /hexadecimal.*lease list/],
    ["kv put k v --lease 0000000000000010", /hexadecimal.*write 16/],
    ["bench --callers 0", /--callers is "0"/],
    ["bench --value-size 1e3", /--value-size is "1e3"/],
    ["bench --value-size 1GiB", /at most 256 MiB/],
    ["wal", /wal needs a command: verify or dump/],
    ["wal verify", /missing: raftkv wal verify <dir>/],
    ["wal verify .", /\. holds no log: give a node's data directory, or its wal/],
    ["wal dump nowhere", /nowhere holds no log/],
    ["wal dump . --from 0", /--from is "0", but must be a whole number of at least 1/],
    ["status extra", /unknown argument: extra/],
    ["cluster", /cluster needs a command: start, status, stop, kill or start-node/],
    ["cluster start --nodes 0", /--nodes is 0, but must be a whole number from 1 to 9/],
    ["cluster start --nodes 1.5", /--nodes is "1.5", but must be a whole number/],
    ["cluster start --nodes -3", /--nodes is "-3"/],
    ["cluster start --client-port 65535", /--client-port is 65535.*to 65533, or 0.*3 nodes take 3/],
    ["cluster start --nodes 1 --peer-port 70000", /--peer-port is 70000, but must be from 1 to 65535, or 0/],
    ["cluster start --dir /proc/raftkv-x", /\/proc\/raftkv-x cannot be created/],
    ["cluster start --client-port 7501", /overlap/],
    ["cluster kill n1 --signal SIGNOPE", /--signal is "SIGNOPE"/],
    ["cluster kill", /missing: raftkv cluster kill <node>/],
    ["node start", /--name is missing/],
    ["node start --name n1 --data-dir d --listen-client 0.0.0.0:1 --listen-peer 127.0.0.1:2", /--insecure/],
  ];
  const cwd = directoryForEachTest();
  for (const [line, message] of wrong) {
    it(`raftkv ${line}`, async () => {
      const { code, out, err } = await raftkv(line === "" ? [] : line.split(" "), { cwd: cwd() });
      expect(err).to.match(message);
      expect(err).to.match(/^error: .+ \([A-Z_]+\)\n$/s);
      expect(out.toString()).to.equal("");
      expect(code).to.equal(2);
    });
  }

  for (const command of ["status", "stop", "kill n1", "start-node n1"]) {
    it(`raftkv cluster ${command}, where there is no cluster`, async () => {
      const { code, err } = await raftkv(["cluster", ...command.split(" ")], { cwd: cwd() });
      expect(err).to.match(/there is no cluster in .*\.raftkv.*raftkv cluster start.*NO_CLUSTER/);
      expect(code).to.equal(2);
    });
  }

  it("missing endpoints are reported before a value is read from standard input", async () => {
    const given = { cwd: cwd(), input: Buffer.from("no hex") };
    const { err } = await raftkv(["kv", "put", "k", "-", "--value-encoding", "hex"], given);
    expect(err).to.contain("(NO_ENDPOINTS)");
  });

  it("the error is JSON with --json", async () => {
    const { code, err } = await raftkv(["kv", "get", "k", "--json"], { cwd: cwd() });
    const { error } = JSON.parse(err) as { error: Record<string, unknown> };
    expect(error).to.include({ code: "NO_ENDPOINTS", exitCode: 2 });
    expect(code).to.equal(2);
  });

  it("a bad FSM_SYNC_MODE, for one node and for a cluster, before anything is started", async () => {
    const env = { FSM_SYNC_MODE: "banana" };
    for (const args of [
      ["node", "start"],
      ["cluster", "start", "--client-port", "0", "--peer-port", "0"],
    ]) {
      const { code, err } = await raftkv(args, { cwd: cwd(), env });
      expect(err)
        .to.match(/banana/)
        .and.to.match(/\bsync\b/)
        .and.to.match(/\bnosync\b/);
      expect(code).to.equal(2);
    }
  });

  it("a file where the directory should be", async () => {
    writeFileSync(join(cwd(), "mine"), "");
    const { code, err } = await raftkv(["cluster", "start", "--dir", "mine"], { cwd: cwd() });
    expect(err).to.match(/mine is a file, not a directory.*\(NOT_EMPTY\)/);
    expect(code).to.equal(2);
    const below = await raftkv(["cluster", "start", "--dir", "mine/a/b"], { cwd: cwd() });
    expect(below.err).to.match(/b cannot be created: mkdir .*\/mine\/a fails with ENOTDIR \(BAD_DIRECTORY\)/);
    expect(below.code).to.equal(2);
  });

  it("a failed `cluster start` removes the directories that it created", async () => {
    const args = ["cluster", "start", "--dir", "a/b", "--client-port", "0", "--peer-port", "0"];
    const { code } = await raftkv(args, { cwd: cwd(), env: { FSM_SYNC_MODE: "banana" } });
    expect(code).to.equal(2);
    for (const command of ["stop", "start-node n1"])
      expect((await raftkv(["cluster", ...command.split(" ")], { cwd: cwd() })).code).to.equal(2);
    expect(readdirSync(cwd())).to.deep.equal([]);
  });

  it("a directory that is not empty and holds no cluster, where lost+found and .DS_Store do not count", async () => {
    mkdirSync(join(cwd(), "mine", "lost+found"), { recursive: true });
    for (const name of [".DS_Store", "thesis.txt"]) writeFileSync(join(cwd(), "mine", name), "");
    const { code, err } = await raftkv(["cluster", "start", "--dir", "mine"], { cwd: cwd() });
    expect(err).to.match(/mine holds no cluster, but it is not empty \(thesis\.txt/);
    expect(code).to.equal(2);
  });
});
