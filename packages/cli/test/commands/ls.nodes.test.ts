import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random, directoryForEachTest, seed } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";

/** Starts a node, and returns its client and a function that runs a command there. */
async function start() {
  const cluster = await startCluster({ nodes: 1 });
  const env = { RAFTKV_ENDPOINTS: cluster.endpoints.join() };
  const run = (line: string, isTTY = false, more = {}) =>
    raftkv(patient(line.split(" ")), { env: { ...env, ...more }, isTTY });
  return { client: await cluster.connect(), run };
}

describe("raftkv kv ls", () => {
  const directory = directoryForEachTest();

  it("agrees with a plain model on random keys of any bytes", async () => {
    const { client, run } = await start();
    const random = new Random(seed());
    // These bytes lie around the slash, and at both ends.
    const draw = (length: number) =>
      Buffer.from(
        Array.from({ length }, () => random.pick([0, 0x2e, 0x2f, 0x2f, 0x30, 0x61, 0xff])),
      ).toString("latin1");
    const keys = Array.from({ length: 1_500 }, () => draw(1 + random.below(6)));
    const hex = (text: string) => Buffer.from(text, "latin1").toString("hex");
    await Promise.all(keys.map((key) => client.put(Buffer.from(key, "latin1"), "")));
    for (const prefix of ["", "\xff", "/", ...Array.from({ length: 20 }, () => draw(random.below(4)))]) {
      const below = keys.filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
      const names = [...new Set(below.map((rest) => rest.replace(/\/.*/s, "/")))].sort();
      const { out } = await run(`kv ls --key-encoding hex ${hex(prefix)}`);
      expect(String(out), `below ${hex(prefix)}, seed ${seed()}`).to.equal(
        names.map((name) => `${hex(prefix + name)}\n`).join(""),
      );
    }
  });

  it("prints one JSON object at one revision, however many parts it reads", async () => {
    const { client, run } = await start();
    await Promise.all(Array.from({ length: 10_001 }, (_, at) => client.put(`a/${at}`, "")));
    const { revision } = await client.put("a/z/z", "");
    const listed = JSON.parse(String((await run("kv ls a/ --json")).out)) as {
      revision: number;
      entries: object[];
    };
    expect([listed.revision, listed.entries.length]).to.deep.equal([revision, 10_002]);
    expect(listed.entries.slice(-2)).to.deep.equal([
      { key: "a/9999", keyBase64: null, isFolder: false },
      { key: "a/z/", keyBase64: null, isFolder: true },
    ]);
    for (const [limit, more] of [
      [2, true],
      [10_001, true],
      [10_002, false],
    ] as const)
      expect(JSON.parse(String((await run(`kv ls a/ --json --limit ${limit}`)).out))).to.deep.equal({
        revision,
        entries: listed.entries.slice(0, limit),
        more,
      });
    expect(String((await run("kv ls none/ --json")).out)).to.equal(`{"revision":${revision},"entries":[]}\n`);
  });

  it("leaves out streams but not their folders, and does not go on behind a key that has lost its bytes", async () => {
    const { client, run } = await start();
    await client.put("a0", "");
    for (const name of ["a", "events/a"]) {
      await client.stream(name).create();
      for (let at = 0; at < 40; at += 1) await client.stream(name).append([{ body: "record" }]);
    }
    expect(String((await run("kv ls")).out)).to.equal("a0\nevents/\n");
    expect(await client.list("", { after: "\uFFFD" }).catch((error: unknown) => error)).to.include({
      code: "INVALID_ARGUMENT",
    });
  });

  it("works for a user who may read only that folder", async () => {
    const { client, run } = await start();
    for (const key of ["shop/currency", "shop/orders/1", "shop0"]) await client.put(key, "");
    await client.auth.addRole("shop");
    await client.auth.allow("shop", "read", { prefix: "shop/" });
    await client.auth.addUser("ann", "secret");
    await client.auth.grant("ann", "shop");
    await client.auth.addUser("root", "secret");
    await client.auth.grant("root", "root");
    await client.auth.enable();
    const file = join(directory(), "password");
    writeFileSync(file, "secret");
    const login = { RAFTKV_USER: "ann", RAFTKV_PASSWORD_FILE: file };
    expect(String((await run("kv ls shop/", false, login)).out)).to.equal("shop/currency\nshop/orders/\n");
    expect((await run("kv ls", false, login)).err).to.contain("PERMISSION_DENIED");
  });

  it("is suggested only on a terminal, when get or range finds a folder", async () => {
    const { client, run } = await start();
    await client.put("shop/currency", "");
    for (const [line, code] of [
      ["kv get shop/", 1],
      ["kv get shop", 1],
      ["kv range shop/", 0],
    ] as const) {
      expect(await run(line, true))
        .to.include({ code })
        .and.property("err")
        .match(/keys lie below it: .*kv ls shop\/\n$/);
      expect(await run(line)).to.include({ code, err: code === 1 ? "key not found\n" : "" });
    }
    expect((await run("kv get sho", true)).err).to.equal("key not found\n");
  });
});
