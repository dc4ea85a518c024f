import { expect } from "chai";
import { until } from "@raftkv/kit";
import { deadEndpoint } from "../support/fake-node.js";
import { commandsOnOneNode } from "../support/one-node-commands.js";
import { startCommand } from "../support/process.js";

const BYTES = Buffer.from("00ff0a80", "hex");

describe("raftkv kv", () => {
  const { cwd, env, json, must, node, run } = commandsOnOneNode();

  const values = ["007", "1e3", "-5", "-0x1f", "", "true", "help", " a  b ", "ä\n", '"q"', "a=b", "null"];
  for (const value of values) {
    it(`gives ${JSON.stringify(value)} back as it was typed, as value and as key`, async () => {
      expect((await run(["kv", "put", "k", value])).code).to.equal(0);
      expect(await must("kv get k")).to.equal(value);
      if (value === "") return;
      expect((await run(["kv", "put", value, "found"])).code).to.equal(0);
      expect((await run(["kv", "get", value])).out.toString()).to.equal("found");
    });
  }

  it("refuses endpoints that the shell has split at a comma, and takes no part of them for a key", async () => {
    const endpoint = env()["RAFTKV_ENDPOINTS"] ?? "";
    await must("kv put split-a 1");
    for (const list of [
      ["--endpoints", `${endpoint},`, endpoint],
      [`--endpoints=${endpoint},`, `http://${endpoint}/`],
      ["--endpoints", endpoint, `,${endpoint}`],
    ]) {
      for (const line of [
        ["kv", "del", ...list, "split-z"],
        ["kv", "put", "split-a", ...list],
      ]) {
        const { code, err } = await run(line);
        expect([code, err.includes("put the list in quotes")], line.join(" ")).to.deep.equal([2, true]);
      }
    }
    for (const list of [`${endpoint},`, `${endpoint}, ${endpoint}`])
      expect((await run(["kv", "get", "--endpoints", list, "split-a"])).out.toString()).to.equal("1");
    expect((await run(["kv", "put", "--endpoints", endpoint, "user:1", "v"])).code).to.equal(0);
  });

  it("gives every byte back that came in by standard input", async () => {
    const bytes = Buffer.from(Array.from({ length: 1024 }, (_, index) => index % 256));
    await must("kv put bytes -", { input: bytes });
    expect((await run(["kv", "get", "bytes"])).out.equals(bytes)).to.equal(true);
    const got = await json("kv get bytes");
    expect(got).to.include({ key: "bytes", value: null, valueBase64: bytes.toString("base64"), version: 1 });
  });

  it("ends the value with a newline on a terminal only", async () => {
    await must("kv put line x");
    expect(await must("kv get line", { isTTY: true })).to.equal("x\n");
    expect(await must("kv get line")).to.equal("x");
  });

  it("get and del exit with 1 and print `key not found` for a missing key", async () => {
    await must("kv put gone x");
    await must("kv del gone");
    for (const command of ["get", "del"]) {
      const { code, out, err } = await run(["kv", command, "gone"]);
      expect({ code, out: out.toString(), err }).to.deep.equal({ code: 1, out: "", err: "key not found\n" });
    }
    const { err } = await run(["kv", "get", "gone", "--json"]);
    expect(JSON.parse(err)).to.deep.equal({
      error: { code: "KEY_NOT_FOUND", message: "key not found", exitCode: 1 },
    });
  });

  it("get succeeds if one of three endpoints is live, and exits with 3 if none is", async () => {
    await must("kv put greeting hello");
    const dead = [await deadEndpoint(), await deadEndpoint(), await deadEndpoint()];
    const alive = `${dead[0]},${dead[1]},${node.endpoint}`;
    expect(await must(`kv get greeting --endpoints ${alive}`)).to.equal("hello");
    const { code, err } = await run([
      "kv",
      "get",
      "greeting",
      "--timeout",
      "700ms",
      "--endpoints",
      dead.join(),
    ]);
    expect(err).to.match(/^error: .* \([A-Z_]+\)\n$/);
    expect(code).to.equal(3);
  });

  it("put --prev prints the previous value, and del of a range prints the number of deleted keys", async () => {
    await must("kv put r/1 a");
    expect(await must("kv put r/1 b --prev")).to.match(/^OK, revision \d+\na$/);
    await must("kv put r/2 c");
    await must("kv put s/1 d");
    expect(await must("kv del r/ --prefix --prev")).to.match(/^deleted 2, revision \d+\nr\/1\tb\nr\/2\tc\n$/);
    expect((await run(["kv", "del", "r/", "--prefix"])).code).to.equal(1);
    expect(await must("kv get s/1")).to.equal("d");
  });

  it("range supports --limit, --order, --keys-only, --count-only, an end key and --revision", async () => {
    for (const name of ["a", "b", "c"]) await must(`kv put t/${name} ${name}`);
    const { revision } = await json("kv put t/d d");
    expect(await must("kv range t/ --prefix --limit 2")).to.equal("t/a\ta\nt/b\tb\n");
    expect(await must("kv range t/ --prefix --order descending --limit 1 --keys-only")).to.equal("t/d\n");
    expect(await must("kv range t/b t/d --keys-only")).to.equal("t/b\nt/c\n");
    expect(await must("kv range t/c --from-key --keys-only")).to.match(/^t\/c\nt\/d\n/);
    expect(await must("kv range t/b")).to.equal("t/b\tb\n");
    await must("kv del t/ --prefix");
    expect(await must("kv range t/ --prefix --count-only")).to.equal("0\n");
    expect(await must(`kv range t/ --prefix --count-only --revision ${String(revision)}`)).to.equal("4\n");
    const past = await json(
      `kv range t/ --prefix --limit 3 --consistency serializable --revision ${String(revision)}`,
    );
    expect(past).to.include({ revision, more: true });
    expect(past["entries"]).to.have.length(3);
  });

  it("range --json is one object however many pages it takes, and tells whether the limit left keys out", async () => {
    const keys = Array.from({ length: 2_001 }, (_, at) => `page/${10_000 + at}`);
    const head = { format: "raftkv-export", version: 1, revision: 1, keys: keys.length };
    const entries = keys.map((key) => ({ key, value: "v" }));
    const lines = [head, ...entries, { end: true, keys: keys.length }].map((line) => JSON.stringify(line));
    await must("import --batch 1000", { input: Buffer.from(lines.join("\n")) });
    const found = async (line: string) => {
      const range = await json(`kv range page/ --prefix ${line}`);
      return {
        keys: (range["entries"] as readonly { readonly key: string }[]).map(({ key }) => key),
        more: range["more"],
      };
    };
    expect(await found("--keys-only")).to.deep.equal({ keys, more: false });
    expect(await found("--limit 2001")).to.deep.equal({ keys, more: false });
    expect(await found("--limit 1000")).to.deep.equal({ keys: keys.slice(0, 1_000), more: true });
    await must("kv del page/ --prefix");
    expect(await found("--limit 1")).to.deep.equal({ keys: [], more: false });
  });

  it("range prints a table on a terminal, without a value's escape sequences", async () => {
    await run(["kv", "put", "u/1", "red\u001b[31m"]);
    const { out } = await run(["kv", "range", "u/", "--prefix"], { isTTY: true });
    expect(out.toString()).to.contain("u/1").and.to.contain("│").and.not.to.contain("\u001b[31m");
  });

  it("takes and gives bytes as they are, in hexadecimal, and in base64", async () => {
    await must("kv put v/bytes -", { input: BYTES });
    expect((await run(["kv", "get", "v/bytes"])).out.equals(BYTES)).to.equal(true);
    expect(await must("kv get v/bytes --value-encoding hex")).to.equal("00ff0a80");
    await must("kv put 762f32 AP8KgA== --key-encoding hex --value-encoding base64");
    expect(await must("kv get v/2 --value-encoding hex")).to.equal("00ff0a80");
    await must("kv put v/3 - --value-encoding hex", { input: Buffer.from("00ff\n0a80\n") });
    expect((await run(["kv", "get", "v/3"])).out.equals(BYTES)).to.equal(true);
  });

  it("txn, as text or JSON, runs one of its branches, and exits with 1 if the comparison fails", async () => {
    const text = Buffer.from('version("seat") = "0"\n\nput seat "alice \\x21"\n\nget seat\n');
    expect(await must("kv txn", { input: text })).to.match(/^SUCCESS, revision \d+\nput: OK\n$/);
    const second = await run(["kv", "txn"], { input: text });
    expect(second.out.toString()).to.match(/^FAILURE, revision \d+\nget: 1\nseat\talice !\n$/);
    expect(second.code).to.equal(1);
    const nested = {
      if: [{ key: "seat", target: "value", relation: "=", operand: "alice !" }],
      then: [
        { op: "put", keyBase64: "/w==", value: "1", previous: true },
        {
          op: "txn",
          else: [{ op: "get", key: "x" }],
          then: [{ op: "del", prefix: "sea", previous: true }],
        },
      ],
    };
    const { results, succeeded } = await json("kv txn", { input: Buffer.from(JSON.stringify(nested)) });
    expect(succeeded).to.equal(true);
    expect(results).to.have.nested.property("[0].previous", null);
    expect(results).to.have.nested.property("[1].results[0].previous[0].value", "alice !");
    expect(await must("kv range ff --key-encoding hex")).to.equal("ff\t1\n");
  });

  it("txn takes quotes and options as etcdctl does", async () => {
    await must("kv put w2 1");
    const input = Buffer.from(`version('w 1') = '0'\n\nput 'w 1' 'say "hi" \\n'\nput w2 it's --prev-kv\n\n`);
    expect(await must("kv txn", { input })).to.match(/^SUCCESS.*\nput: OK\nput: OK\nw2\t1\n$/);
    expect((await run(["kv", "get", "w 1"])).out.toString()).to.equal('say "hi" \\n');
    expect(await must("kv get w2")).to.equal("it's");
  });

  it("txn can still import its packages lazily after it has called fstat on a pipe", async () => {
    const piped = startCommand(["kv", "txn"], cwd(), env(), "\nput piped 1\n");
    expect(await piped.ended(), piped.output()).to.equal(0);
  });

  describe("watch", () => {
    it("--from-revision prints the changes from that revision on, in order, until --count is reached", async () => {
      const { revision } = await json("kv put z/1 a");
      await must("kv put z/2 b");
      await must("kv del z/1");
      const from = `--from-revision ${Number(revision)}`;
      const lines = (await must(`kv watch z/ --prefix ${from} --count 3 --prev`)).trimEnd().split("\n");
      const [first, second, third] = [0, 1, 2].map((more) => String(Number(revision) + more));
      expect(lines).to.deep.equal([
        `put\t${first}\tz/1\ta`,
        `put\t${second}\tz/2\tb`,
        `delete\t${third}\tz/1\ta`,
      ]);
      expect(await must(`kv watch z/ --prefix ${from} --delete --count 1`)).to.equal(
        `delete\t${third}\tz/1\n`,
      );
      const event = await json(`kv watch z/2 ${from} --put --count 1 --prev`);
      expect(event).to.include({ kind: "put", key: "z/2", value: "b", previous: null, version: 1 });
    });

    it("prints live changes until it gets SIGINT", async () => {
      const watching = startCommand(["kv", "watch", "live", "--json"], cwd(), env());
      let count = 0;
      // Without a terminal, the watch does not announce that it has started, so put until it prints an event.
      await until("the watch prints", async () => {
        await must(`kv put live ${(count += 1)}`);
        return watching.output() !== "";
      });
      watching.child.kill("SIGINT");
      expect(await watching.ended()).to.equal(null);
      expect(watching.child.signalCode).to.equal("SIGINT");
    });
  });
});
