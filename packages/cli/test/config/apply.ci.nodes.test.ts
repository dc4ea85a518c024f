import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { parse } from "yaml";
import { guarded } from "../../dist/config/guard.js";
import { planOf } from "../../dist/config/plan.js";
import { readStored } from "../../dist/config/stored.js";
import { patient, raftkv } from "../support/captured.js";

const OPERATIONS_MAX = 20;
const numbered = (count: number, value = "1", from = 0): string =>
  Array.from({ length: count }, (_, at) => `K${from + at}=${value}\n`).join("");

describe("raftkv config apply and show", () => {
  const cwd = directoryForEachTest();
  let client: Client;
  let endpoint = "";
  before(async () => {
    const cluster = await startCluster({ nodes: 1, settings: { maxTxnOperations: OPERATIONS_MAX } });
    [client, endpoint] = [await cluster.connect(), cluster.endpoint("n1")];
  });
  const run = async (line: string | readonly string[], input = "", isTTY = true) => {
    const args = patient(typeof line === "string" ? line.split(" ") : line);
    const { code, err, out } = await raftkv(args, {
      env: { RAFTKV_ENDPOINTS: endpoint },
      cwd: cwd(),
      input: Buffer.from(input),
      isTTY,
    });
    return { code, err, out: String(out) };
  };
  const must = async (line: string | readonly string[], input = ""): Promise<string> => {
    const { code, err, out } = await run(line, input);
    expect(code, err).to.equal(0);
    return out;
  };
  const undo = (output: string): Promise<string> => {
    const words = /^to undo this: raftkv (.*)$/m.exec(output)?.[1]?.match(/'[^']*'|\S+/g) ?? [];
    return must(words.map((word) => word.replaceAll("'", "")));
  };
  const revision = async (): Promise<number> =>
    (await client.getRange({ prefix: "" }, { limit: 1 })).revision;

  it("writes only the differences, in one revision that the printed command undoes", async () => {
    await client.put("shopping/A", "other");
    await must("config apply - --format env --into shop", "A=1\nB=1\nC=1\n");
    const [file, first] = ["A=1\nB=2\nD=3\n", await revision()];
    const diff = "~ shop/B: 1 -> 2\n+ shop/D: 3\n- shop/C: 1\n1 added, 1 changed, 1 deleted; ";
    expect(await must("config apply - --format env --into shop --prune --dry-run", file)).to.equal(
      `${diff}nothing was written\n`,
    );
    const output = await must("config apply - --format env --into shop --prune", file);
    expect(output).to.equal(
      `${diff}revision ${first + 1}\nto undo this: raftkv kv undo ${first + 1} --endpoints ${endpoint}\n`,
    );
    expect(await must("config apply - --format env --into shop --prune", file)).to.equal(
      "nothing to change\n",
    );
    expect([await revision(), (await client.get("shop/A"))?.modRevision]).to.deep.equal([first + 1, first]);
    await undo(output);
    expect(await must("config show shop")).to.equal("A=1\nB=1\nC=1\n");
    expect(await must(`config show shop --revision ${first + 1}`)).to.equal(file);
  });

  it("refuses a release that deletes too many settings, or all of them without --yes", async () => {
    for (const name of ["a", "b"]) await must(`config apply - --format env --into apps/${name}`, numbered(2));
    const prune = (more: string) => run(`config apply - --format env --prune --into ${more}`, numbered(1));
    for (const more of ["", " --dry-run"]) {
      const { code, err } = await prune(`apps/ --max-deletes 3${more}`);
      expect([code, await client.count({ prefix: "apps/" })]).to.deep.equal([5, 4]);
      expect(err).to.include("would delete 4 settings");
    }
    expect(await prune("apps/a --max-deletes 1")).to.include({ code: 0, err: "" });
    for (const more of ["", " --dry-run", " --in-steps", " --max-deletes 5"]) {
      const { code, err } = await prune(`apps/${more}`);
      expect([code, await client.count({ prefix: "apps/" })]).to.deep.equal([2, 3]);
      expect(err).to.match(/3 settings .*--yes \(NOT_CONFIRMED\)/);
    }
    expect(await prune("apps/first")).to.include({ code: 0, err: "" });
    expect(await prune("apps/ --yes")).to.include({ code: 0, err: "" });
    expect(await must("config show apps/")).to.equal("K0=1\n");
  });

  it("refuses a release that deletes much in folders that its file lacks", async () => {
    for (const into of ["site/", "site/prod"])
      await must(`config apply - --format env --into ${into}`, numbered(3));
    const prune = (file: object) =>
      run("config apply - --format json --prune --into site/", JSON.stringify(file));
    expect((await prune({ K0: 2, K1: 2, K2: 2, K3: 2 })).err).to.match(
      /would keep only 3 settings, .*\(NOT_CONFIRMED\)/,
    );
    expect(await client.count({ prefix: "site/" })).to.equal(6);
    expect(await prune({ prod: { K0: 2 } })).to.include({ code: 0, err: "" });
  });

  it("gives each setting of a YAML file back with its type, and stores it as typed", async () => {
    const bare = [
      "False",
      "~",
      "",
      "no",
      "0755",
      "1.10",
      "1e3",
      ".5",
      "0x1F",
      "2030-01-01",
      "1:30",
      "null",
      "20",
    ];
    const others = [
      '"20"',
      "'true'",
      '"[1]"',
      '"no"',
      '""',
      '"2030-01-01"',
      "{}",
      '[no, "no", {a: 0644, b: "0644"}, 2030-01-01]',
    ];
    const names = [
      "{a/b: 1}",
      "{a: {c: 1}, a/b: 1}",
      "{a: 1, a/b: {c: '1'}}",
      "{/: {/x: ~}}",
      "{__proto__: '1'}",
    ];
    for (const [at, value] of [...bare, ...others, ...names].entries()) {
      const [into, file] = [`typed/${at}/`, `k: ${value}\n`];
      await must(`config apply - --format yaml --into ${into}`, file);
      const shown = await must(`config show ${into} --format yaml`);
      for (const version of ["1.1", "1.2"] as const)
        expect(parse(shown, { version }), `${file} as ${shown}`).to.deep.equal(parse(file, { version }));
      if (bare.includes(value)) expect((await client.get(`${into}k`))?.text()).to.equal(value);
      if (!value.match(/0755|0644/))
        expect(JSON.parse(await must(`config show ${into} --format json`)), file).to.deep.equal(parse(file));
      expect(await must(`config apply - --format yaml --into ${into} --prune`, shown)).to.equal(
        "nothing to change\n",
      );
    }
  });

  it("keeps the types in the release's revision, for any prefix, and hides their keys", async () => {
    const file = { db: { port: "5432", host: "a" }, "a/b": 1, list: ["\u2028"] };
    const apply = (settings: object, more = "") =>
      must(`config apply - --format json --into pin${more}`, JSON.stringify(settings));
    const shown = async (prefix = "pin"): Promise<unknown> =>
      JSON.parse(await must(`config show ${prefix} --format json`));
    expect(await apply(file))
      .to.match(/^4 added, 0 changed, 0 deleted/m)
      .and.not.contain("types");
    expect([await shown(), await shown("pin/db")]).to.deep.equal([file, file.db]);
    expect(parse(await must("config show pin --format yaml"))).to.deep.equal(file);
    expect(await run("config show pin/db")).to.deep.equal({ code: 0, err: "", out: "host=a\nport=5432\n" });
    await must("import", (await must("export pin/ --prefix")).replaceAll('"pin/', '"copy/'));
    expect(await shown("copy")).to.deep.equal(file);

    const retyped = await apply({ db: { port: 5432 } });
    expect(await shown()).to.deep.equal({ ...file, db: { port: 5432, host: "a" } });
    await undo(retyped);
    await apply({ db: { user: "1" } });
    await client.put("pin/db/port", "5433");
    expect(await shown("pin/db")).to.deep.equal({ host: "a", port: "5433", user: "1" });
    await apply({ db: { port: 1, host: "a" }, a: { b: 1 } }, " --prune --max-deletes 2");
    expect(await client.count({ prefix: "pin/" })).to.equal(3);
  });

  it("quotes a value that a put has given to a bare setting", async () => {
    await must("config apply - --format yaml --into bare", "a:\nb: [no]\nc: [no]");
    const values = { a: "x: y", b: '["x]"]', c: "[no" };
    for (const [name, value] of Object.entries(values)) await client.put(`bare/${name}`, value);
    for (const format of ["json", "yaml"])
      expect(parse(await must(`config show bare --format ${format}`))).to.deep.equal({
        ...values,
        b: ["x]"],
      });
  });

  it("takes back what `show` prints without --yes", async () => {
    for (const [key, value] of Object.entries({ a: "1.10", "a/b": "20", "c/d": "no", "c/d/e/f": "" }))
      await client.put(`again/${key}`, value);
    for (const format of ["json", "yaml"]) {
      const file = await must(`config show again --format ${format}`);
      expect(await must(`config apply - --format ${format} --into again`, file)).to.equal(
        "nothing to change\n",
      );
    }
  });

  it("shows the names in a pipe, and the values only on request", async () => {
    await must("config apply - --format env --into log", "A=1\nB=secret\nC=secret");
    const piped = (more: string) =>
      run(`config apply - --format env --into log --prune${more}`, "A=1\nB=secret2\nD=secret", false);
    for (const more of [" --dry-run", " --dry-run --json"])
      expect((await piped(`${more} --show-values`)).out).to.contain("secret2");
    for (const more of [" --dry-run", " --dry-run --json", ""]) {
      const { err, out } = await piped(more);
      expect(out + err)
        .to.match(/log\/B.*log\/D.*log\/C/s)
        .and.not.contain("secret");
    }
  });

  it("quotes no part of a value in an error", async () => {
    for (const value of [
      "!secret!",
      "!secret",
      "*secret",
      '"\\Usecret12"',
      "|secret",
      "@secret",
      '"a" secret',
    ]) {
      const { code, err } = await run("config apply - --format yaml --into log", `password: ${value}`);
      expect(err, value).to.contain("line 1").and.not.contain("secret");
      expect(code).to.equal(2);
    }
  });

  it("hides values on a terminal on request, also in JSON", async () => {
    expect(await must("config apply - --format env --into hide --hide-values", "A=secret")).to.match(
      /^\+ hide\/A\n/,
    );
    const next = (await revision()) + 1;
    expect(
      JSON.parse(await must("config apply - --format env --into hide --hide-values --json", "A=other")),
    ).to.deep.equal({
      changes: [{ kind: "changed", key: "hide/A", keyBase64: null }],
      revision: next,
      undo: `raftkv kv undo ${next} --endpoints ${endpoint}`,
    });
  });

  it("keeps a password as text that is put in the place of an empty value, and lists no types as JSON values", async () => {
    await must("config apply - --format yaml --into vault", "password:\n");
    await client.put("vault/password", "007123");
    expect(await must("config show vault --format yaml")).to.equal('password: "007123"\n');
    await must("config apply - --format json --into quoted-one", '{"a": "1"}');
    expect((await client.json({ prefix: "quoted-one/" }).page()).entries).to.deep.equal([["a", 1]]);
  });

  it("prunes and shows no lease, time to live, stream or queue, however busy", async () => {
    const app = client.namespace("app/");
    const lease = await client.lease({ ttlSeconds: 600 });
    await app.put("LEASED", "1", { lease });
    await app.put("TTL", "1", { ttlSeconds: 600 });
    const work = { isOver: false };
    const busy = [
      () => app.stream("log").append([{ body: "x" }]),
      () => app.queue("mail").add({}),
      async () => (await app.lock("locks/a")).release(),
    ].map(async (step) => {
      do await step();
      while (!work.isOver);
    });
    try {
      for (const value of [1, 2, 3])
        expect(await must("config apply - --format env --into app --prune", `A=${value}`)).to.contain(
          " 0 deleted",
        );
      // A setting may lie beside the queue's own keys.
      await must("config apply - --format json --into app", '{"queues": {"mail": {"concurrency": 4}}}');
      await app.delete("queues/mail/concurrency");
    } finally {
      work.isOver = true;
      await Promise.all(busy);
    }
    expect(await must("config show app")).to.equal("A=3\n");
    expect((await run("config apply - --format env --into app", "LEASED=2")).err).to.contain(
      '"app/LEASED", which belongs to a lease',
    );
    expect(await must("config apply - --format env --into app", "TTL=1")).to.contain(
      "~ app/TTL no longer expires",
    );
    expect(await app.timeToLive("TTL")).to.deep.equal({ remainingMs: null });
  });

  for (const size of [5, 2 * OPERATIONS_MAX])
    for (const [what, other] of [
      ["adds a key", numbered(size + 1)],
      ["changes a key that it keeps", numbered(size - 1) + numbered(1, "2", size - 1)],
      ["deletes a key that it keeps", numbered(size - 1)],
    ])
      it(`commits nothing if another release of ${size} keys ${what} after its plan`, async () => {
        const into = `race/${size}/${what?.replaceAll(" ", "-")}/`;
        const prefix = Buffer.from(into);
        await must(`config apply - --format env --into ${into} --in-steps`, numbered(size));
        const stored = await readStored(client, prefix);
        const entries = Array.from({ length: size }, (_, line) => {
          const [key, value] = [Buffer.from(`${into}K${line}`), Buffer.from(line === 0 ? "new" : "1")];
          return { kind: "entry", key, value, line, ttlMs: 0 } as const;
        });
        const { compares } = guarded(planOf(entries, stored, true), {
          prefix,
          stored,
          busyKeys: new Set(),
          operationsMax: OPERATIONS_MAX,
        });
        const holds = async (): Promise<boolean> =>
          (
            await client
              .txn()
              .if(...compares)
              .commit()
          ).succeeded;
        expect(await holds()).to.equal(true);
        await must(`config apply - --format env --into ${into} --prune`, other);
        expect(await holds()).to.equal(false);
      });

  it("notices another release's key beside a busy one", async () => {
    const prefix = Buffer.from("beside/");
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("beside/cache/heartbeat", "", { lease });
    const stored = await readStored(client, prefix);
    const entry = {
      kind: "entry",
      key: Buffer.from("beside/x"),
      value: Buffer.from("1"),
      line: 1,
      ttlMs: 0,
    } as const;
    const busyKeys = new Set(["beside/cache/heartbeat"]);
    const { compares } = guarded(planOf([entry], stored, true), {
      prefix,
      stored,
      busyKeys,
      operationsMax: OPERATIONS_MAX,
    });
    const holds = async (): Promise<boolean> =>
      (
        await client
          .txn()
          .if(...compares)
          .commit()
      ).succeeded;
    await client.put("beside/cache/heartbeat", "", { lease });
    expect(await holds()).to.equal(true);
    await client.put("beside/cache/size", "1");
    expect(await holds()).to.equal(false);
  });

  it("refuses too large a change, or writes it in steps that one command undoes", async () => {
    await must("config apply - --format env --into big", "OLD=1");
    for (const flag of ["--prune --yes", "--dry-run"])
      expect((await run(`config apply - --format env --into big ${flag}`, numbered(50))).err).to.match(
        /--in-steps.*TOO_LARGE/,
      );
    const output = await must(
      "config apply - --format env --into big --prune --yes --in-steps",
      numbered(50),
    );
    expect(output).to.match(/50 added, 0 changed, 1 deleted; revisions/);
    expect(await client.count({ prefix: "big/" })).to.equal(50);
    await undo(output);
    expect(await must("config show big")).to.equal("OLD=1\n");
  });

  it("takes the format from the name, and one document of several", async () => {
    writeFileSync(join(cwd(), "app.YML"), "# shop\n---\na: {b: 1}\n---\na: {b: 2}\n");
    writeFileSync(join(cwd(), "app.properties"), "#\n#---\na.b=1\n#---\na.b=\\u0033\n");
    expect((await run("config apply app.YML --into doc")).err).to.contain("--document N");
    expect(await must("config apply app.YML --into doc --document 2")).to.contain("+ doc/a/b: 2");
    expect(await must("config apply app.properties --into doc --document 2")).to.contain("+ doc/a.b: 3");
    expect((await run("config apply app.YML --into doc --document 3")).err).to.contain("only 2");
  });

  it("writes nothing for bad input, and names the cause", async () => {
    writeFileSync(join(cwd(), "settings"), "A=1");
    await client.put("bytes/A", Uint8Array.of(0xff));
    await client.put("nested/a/b", "1");
    const before = await revision();
    for (const [line, input, cause] of [
      ["apply - --format env --into bad --prune", "", "standard input is empty"],
      ["apply - --format env --into bad --prune", "# gone\n", "holds no keys"],
      ["apply - --format json --into bad --prune", '{\n"a": 1,', "ends too early"],
      ["apply - --format env --into=", "A=1", "--into"],
      ["apply - --into bad", "404: Not Found", "give --format"],
      ["run shop ./shop.sh", "", "COMMAND goes after --"],
      ["apply settings --into bad", "", "give --format"],
      ["apply - --format env --into bad --in-steps", `${numbered(30)}Z=${"x".repeat(2_000_000)}`, '"bad/Z"'],
      ["apply - --format env --into bad", `A=1\nZ=${"x".repeat(2_000_000)}`, '"bad/Z"'],
      ["apply - --format json --into bad --yes", '{"queues/q/v1/job/1": ""}', "belongs to a queue"],
      ["apply - --format env --into bad", ".raftkv-types=1", "reserved"],
      ["show bad", "", "no settings"],
      ["show bytes --format json", "", '"bytes/A"'],
      ["show nested", "", '"nested/a/b"'],
    ] as const) {
      const { code, err, out } = await run(`config ${line}`, input);
      expect(err, line).to.contain(cause);
      expect([code === 0, out], line).to.deep.equal([false, ""]);
    }
    expect(await revision()).to.equal(before);
  });
});
