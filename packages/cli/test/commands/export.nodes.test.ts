import { until } from "@raftkv/kit";
import { expect } from "chai";
import { raftkv } from "../support/captured.js";
import type { World } from "../support/captured.js";
import { commandsOnOneNode } from "../support/one-node-commands.js";
import { oneNode } from "../support/one-node.js";

/** Enough keys for several pages and for many writes to stdout. */
const KEYS = 3_500;

describe("an export that takes long", () => {
  const node = oneNode();

  const run = async (args: readonly string[], world: World = {}): Promise<string> => {
    const { code, err, out } = await raftkv(args, { env: { RAFTKV_ENDPOINTS: node.endpoint }, ...world });
    expect(code, `${args.join(" ")}: ${err}`).to.equal(0);
    return out.toString();
  };

  async function putAll(value: string): Promise<void> {
    const lines = [
      { format: "raftkv-export", version: 1, revision: 1, keys: KEYS },
      ...Array.from({ length: KEYS }, (_, i) => ({ key: `k${10_000 + i}`, value })),
      { end: true, keys: KEYS },
    ];
    const text = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
    await run(["import"], { input: Buffer.from(text) });
  }

  it("contains the state at its revision, even if that revision is compacted meanwhile (S8) @long", async () => {
    const old = "old".padEnd(100, ".");
    await putAll(old);
    const atFirstOutput = async (): Promise<void> => {
      await putAll("new");
      const put = JSON.parse(await run(["kv", "put", "other", "1", "--json"])) as { revision: number };
      await run(["admin", "compact", String(put.revision)]);
      await run(["admin", "checkpoint"]);
    };
    const out = await run(["export", "k", "--prefix"], { atFirstOutput });
    const entries = out.trimEnd().split("\n").slice(1, -1);
    expect(entries).to.have.length(KEYS);
    const values = new Set(entries.map((line) => (JSON.parse(line) as { value: string }).value));
    expect([...values]).to.deep.equal([old]);
  });
});

describe("raftkv export", () => {
  const { json, must, run } = commandsOnOneNode();
  const warning = async (line: string): Promise<string> => {
    const { code, err } = await run(line.split(" "));
    expect(code, err).to.equal(0);
    return /^warning: .*/m.exec(err)?.[0] ?? "";
  };
  /** Returns the time to live of each key in an export, rounded up to hours, or 0 if the key has none. */
  const ttlsIn = (text: string): Map<string, number> =>
    new Map(
      text
        .trimEnd()
        .split("\n")
        .slice(1, -1)
        .map((line) => JSON.parse(line) as { key: string; ttlMs?: number })
        .map(({ key, ttlMs = 0 }) => [key, Math.ceil(ttlMs / 3_600_000)]),
    );

  it("fails before it prints anything if --prefix seems to be missing, but not for an empty prefix", async () => {
    await must("kv put user/1 ann");
    await must("kv put user/ folder");
    for (const [key, code] of Object.entries({ "user/": 2, user: 1, "all.jsonl": 1 })) {
      const failed = await run(["export", key, "--json"]);
      expect([failed.code, String(failed.out).includes("raftkv-export")], key).to.deep.equal([code, false]);
      expect(String(failed.out) + failed.err).to.match(/--prefix.*> FILE/);
    }
    for (const line of ["export", "export user/1", "export user/ --prefix"])
      expect(await warning(line)).to.equal("");
    expect(await warning("export users/ --prefix")).to.match(/the export is empty\n?$/);
  });

  it("begins with its header also for the name of one stream", async () => {
    await must("stream append alone", { input: Buffer.from("one\n") });
    expect((await must("export alone")).split("\n")[0]).to.contain("raftkv-export");
  });

  it("--revision fails for a stream that has been deleted since, unless --partial is given", async () => {
    await must("stream append gone/log", { input: Buffer.from("one\n") });
    const { revision } = await json("kv put gone/key v");
    await must("stream delete gone/log");
    const line = `export gone/ --prefix --revision ${String(revision)}`;
    const { code, out } = await run(line.split(" "));
    expect([code, String(out).includes('"end":true')]).to.deep.equal([2, false]);
    expect(await must(`${line} --partial`)).to.contain('"gone/key"');
  });

  it("--revision exports the times to live of that revision, on every page @long", async () => {
    const many = Array.from({ length: 12_000 }, (_, at) => ({
      key: `s/many/${at}`,
      value: "",
      ttlMs: 3_600_000,
    }));
    const lines = [{ format: "raftkv-export", version: 2, revision: 1, keys: many.length }, ...many];
    const text = [...lines, { end: true, keys: many.length }].map((line) => JSON.stringify(line)).join("\n");
    await must("import", { input: Buffer.from(text) });
    await must("kv put s/deleted v --ttl 2h");
    await must("kv put s/made-permanent v --ttl 3h");
    const { revision } = await json("kv put s/was-permanent v");
    await must("kv del s/ s/n --range");
    await must("kv put s/made-permanent v");
    await must("kv put s/was-permanent v --ttl 1h");
    await must("import", {
      input: Buffer.from(await must(`export s/ --prefix --revision ${String(revision)}`)),
    });
    const hours = [
      ["s/deleted", 2],
      ["s/made-permanent", 3],
      ["s/was-permanent", 0],
    ] as const;
    expect(ttlsIn(await must("export s/ --prefix"))).to.deep.equal(
      new Map<string, number>([...hours, ...many.map(({ key }) => [key, 1] as const)]),
    );
  });

  it("--revision gives a key that has expired since a time to live of 1 ms", async () => {
    const { revision } = await json("kv put brief v --ttl 1ms");
    await until("the key has expired", async () => (await run(["kv", "get", "brief"])).code === 1 || null);
    const { err, out } = await run(["export", "brief", "--revision", String(revision)]);
    expect(out.toString()).to.include('"ttlMs":1}');
    expect(err).to.include("has run out");
  });
});
