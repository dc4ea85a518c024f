import { connect, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

describe("the commands that inspect and undo past changes", () => {
  const { json, must, node, run } = commandsOnOneNode();
  let shop: Client;

  before(async () => {
    shop = await connect({
      endpoints: [node.endpoint],
      clientName: "shop\u001b[2J\n<b>",
      timeoutMs: PATIENCE_MS,
    });
    await until("changes have times", async () => {
      await shop.put("probe", "");
      const [last] = (await shop.history("probe")).entries;
      return typeof last?.author?.client === "string" && !last.isTimeApproximate;
    });
  });
  after(() => shop.close());

  const fill = (prefix: string, count: number): Promise<unknown> =>
    shop
      .txn()
      .then(...Array.from({ length: count }, (_, at) => put(`${prefix}${at}`, "old")))
      .commit();

  it("kv history names the author of a deletion, with control characters escaped; kv undo reverts it", async () => {
    await fill("orders/", 66);
    const { revision } = await shop.delete({ prefix: "orders/" });
    const [, row, ...rest] = (await must("kv history orders/ --prefix --deleted")).trimEnd().split("\n");
    expect(row).to.match(new RegExp(`^${revision} +\\d{4}-`));
    expect(row).to.contain(
      String.raw`shop\x1b[2J\n<b>, 127.0.0.1  deleted 66 keys: orders/0, orders/1, orders/10, …`,
    );
    expect(rest).to.deep.equal([]);
    expect(await must(`kv undo ${revision}`)).to.contain("reverted 66 keys (orders/0, ");
    expect(await shop.count({ prefix: "orders/" })).to.equal(66);
    expect(await must("kv history orders/7")).to.match(/raftkv-cli .*put old\n.*deleted\n.*put old\n$/);
  });

  it("kv undo lists the keys that have changed since, and writes nothing without --partial (F14)", async () => {
    await fill("c/", 3);
    const { revision } = await shop.delete({ prefix: "c/" });
    await shop.put("c/1", "new");
    for (const flags of [[], ["--dry-run"]]) {
      const { code, err, out } = await run(["kv", "undo", `${revision}`, ...flags]);
      expect([code, out.toString().split("\n")[0]]).to.deep.equal([
        5,
        "cannot revert c/1: it has changed since",
      ]);
      expect(err).to.contain("nothing was written: --partial would revert 2 other keys (c/0, c/2)");
    }
    expect(await shop.count({ prefix: "c/" })).to.equal(1);
    expect(await json(`kv undo ${revision} --partial`)).to.include({ restored: 2 });
    expect(await must("kv range c/ --prefix")).to.equal("c/0\told\nc/1\tnew\nc/2\told\n");
  });

  it("kv undo fails even with --partial if no key can be reverted, and names an unknown revision", async () => {
    const { revision } = await shop.put("lone", "1");
    await shop.put("lone", "2");
    const partial = await run(["kv", "undo", `${revision}`, "--partial"]);
    expect([partial.code, partial.err.includes("would revert")], partial.err).to.deep.equal([5, false]);
    expect((await run(["kv", "undo", "999999"])).err).to.contain("revision 999999 ");
  });

  it("kv get --at accepts a time copied from kv history, and includes the change at that time", async () => {
    await shop.put("copied", "new");
    const [time = ""] = /\d{4}-\S+ \S+ \S+/.exec(await must("kv history copied")) ?? [];
    expect((await run(["kv", "get", "copied", "--at", time])).out.toString()).to.equal("new");
  });

  it("kv del of many keys prints an undo command that includes the endpoints", async () => {
    for (const flags of [[], ["--in-steps"]]) {
      await fill("large/", 12);
      const { err } = await run(["kv", "del", "large/", "--prefix", "--endpoints", node.endpoint, ...flags]);
      const words = /to undo this: \S+ (.*)/.exec(err)?.[1]?.match(/'[^']*'|\S+/g) ?? [];
      expect(
        (
          await run(
            words.map((word) => word.replaceAll("'", "")),
            { env: {} },
          )
        ).code,
        err,
      ).to.equal(0);
      expect(await shop.count({ prefix: "large/" })).to.equal(12);
    }
  });

  it("kv del --in-steps prints an undelete command that leaves later deletions alone", async () => {
    await fill("steps/", 12);
    const { err } = await run(["kv", "del", "steps/", "--prefix", "--in-steps"]);
    const [, since = "", last = ""] = /--since (\S+) --until (\S+)/.exec(err) ?? [];
    await until("a second has passed in the log", async () => {
      await shop.put("steps/later", "");
      return (
        Number((await shop.history("steps/later", { limit: 1 })).entries[0]?.time) > Date.parse(last) + 999
      );
    });
    await must("kv del steps/later");
    expect(await json(`kv undelete steps/ --prefix --since ${since} --until ${last}`)).to.include({
      restored: 12,
    });
  });

  it("--at reads at a past time, and prints that time and its revision", async () => {
    await shop.put("at", "old");
    const timeOf = async (key: string): Promise<number> => Number((await shop.history(key)).entries[0]?.time);
    const at = await timeOf("at");
    await until(
      "log time has moved",
      async () => (await shop.put("probe", "")) && (await timeOf("probe")) > at,
    );
    await shop.put("at", "new");
    for (const command of ["kv get at", "kv range at", "export at", "kv history at", "admin hash"]) {
      const { code, err, out } = await run([...command.split(" "), "--at", new Date(at).toISOString()]);
      expect([code, out.includes("new")], err).to.deep.equal([0, false]);
      expect(err).to.match(/^at \d{4}-.*, revision \d+\n/);
    }
    const { code, err } = await run(["kv", "get", "at", "--at", "2020-01-01"]);
    expect([code, /begin at .* \(COMPACTED\)/.test(err)], err).to.deep.equal([5, true]);
  });

  it("kv history and kv undelete exit with 1 if they find nothing, and suggest --prefix", async () => {
    for (const command of ["history", "undelete"]) {
      const { code, err } = await run(["kv", command, "orders/"]);
      expect([code, err.includes("--prefix")], err).to.deep.equal([1, true]);
    }
  });

  it("import --if-absent imports only the keys that do not exist", async () => {
    await fill("i/", 3);
    const input = Buffer.from(await must("export i/ --prefix"));
    await shop.put("i/0", "new");
    await shop.delete("i/1");
    const { err, out } = await run(["import", "--if-absent"], { input });
    expect([out.toString(), err]).to.deep.equal(["imported 1 key\n", "left 2 existing keys alone\n"]);
    expect(await must("kv range i/ --prefix")).to.equal("i/0\tnew\ni/1\told\ni/2\told\n");
  });
});
