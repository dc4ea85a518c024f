import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";
import { oneNode } from "../support/one-node.js";

describe("a deletion", () => {
  const node = oneNode();
  const run = (line: string, input = "") =>
    raftkv(patient(line.split(" ")), { env: { RAFTKV_ENDPOINTS: node.endpoint }, input: Buffer.from(input) });

  for (const [line, range] of [
    ["kv del a c --range", "from a up to, but not including, c"],
    ["kv del a --from-key --json", "from a onwards"],
    ["kv del b --prefix", "that start with b"],
    ["kv txn", "from a up to, but not including, d"],
  ] as const)
    it(`by \`${line}\` names its range, and a command that undoes it`, async () => {
      await run("kv put b kept");
      const [said, undo = ""] = (await run(line, "\ndel a d\n")).err.split("\n");
      expect(said).to.equal(`deleted the range of all keys ${range}`);
      expect(undo).to.contain(`--endpoints ${node.endpoint}`);
      await run(undo.replace(/.*: raftkv /, ""));
      expect(String((await run("kv get b")).out)).to.equal("kept");
      expect(await run("kv del b")).to.include({ code: 0, err: "" });
    });

  for (const [line, input] of [
    ["kv del  --prefix", ""],
    ["kv del  --from-key", ""],
    ["kv del  z --range", ""],
    ["kv del  --prefix --in-steps --key-encoding hex", ""],
    ["kv txn", '\ndel "" --prefix'],
    ["kv txn", '{"then":[{"op":"txn","then":[{"op":"del","start":""}]}]}'],
    ["kv revert  --prefix --from-revision 1", ""],
  ] as const)
    it(`from the empty key by \`${line}\` ${input.trim()} needs --yes`, async () => {
      await run("kv put b kept");
      const { code, err } = await run(line, input);
      expect(err).to.match(/--yes .*\(NOT_CONFIRMED\)/);
      expect([code, (await run("kv get b")).code]).to.deep.equal([2, 0]);
      expect([(await run(`${line} --yes`, input)).code, (await run("kv get b")).code]).to.deep.equal([0, 1]);
    });

  it("of two words needs --range, as its undo does, and the printed commands have it", async () => {
    for (const key of ["two/1", "two/2", "two/3"]) await run(`kv put ${key} v`);
    const count = async () => String((await run("kv range two/1 two/4 --count-only")).out);
    for (const verb of ["del", "del --in-steps", "revert --since 1h", "undelete --since 1h", "undo 2"]) {
      const { code, err } = await run(`kv ${verb} two/1 two/3`);
      expect(err, verb).to.match(/once for each.*--range \(USAGE\)/);
      expect([code, await count()]).to.deep.equal([2, "3\n"]);
    }
    const { revision } = JSON.parse(String((await run("kv del two/1 two/3 --range --json")).out)) as {
      revision: number;
    };
    const { err } = await run(`kv revert two/1 two/3 --range --from-revision ${revision} --dry-run`);
    expect(await count()).to.equal("1\n");
    await run(/to do exactly this: raftkv (.*)/.exec(err)?.[1] ?? "");
    expect(await count()).to.equal("3\n");
  });

  it("of any key is taken back by an undelete from the empty key only with --yes", async () => {
    await run("kv put token revoked");
    await run("kv del token");
    const line = "kv undelete  --prefix --since 1h --partial";
    expect((await run(line)).err).to.match(/--yes .*\(NOT_CONFIRMED\)/);
    expect([(await run(`${line} --dry-run`)).code, (await run("kv get token")).code]).to.deep.equal([0, 1]);
    expect([(await run(`${line} --yes`)).code, (await run("kv get token")).code]).to.deep.equal([0, 0]);
  });

  it("of all keys below a lone slash needs --yes", async () => {
    await run("kv put /b kept");
    expect((await run("kv del / --prefix")).err).to.match(/only "\/".*\(NOT_CONFIRMED\)/);
    expect((await run("kv get /b")).code).to.equal(0);
    expect([(await run("kv del / --prefix --yes")).code, (await run("kv get /b")).code]).to.deep.equal([
      0, 1,
    ]);
  });

  it("of all keys is allowed to a role only with --yes", async () => {
    await run("role add all");
    expect((await run("role allow all readwrite  --prefix")).err).to.contain("NOT_CONFIRMED");
    expect(String((await run("role list")).out)).not.to.contain("readwrite");
    expect((await run("role allow all readwrite  --prefix --yes")).code).to.equal(0);
  });

  it("of all keys by a revert is previewed without --yes, with a command that has it", async () => {
    await run("kv put b kept");
    const { code, err } = await run("kv revert  --prefix --from-revision 1 --dry-run");
    expect(err).to.match(/to do exactly this: .* --yes /);
    expect(code).to.equal(0);
  });

  it("is taken back although a bench's key was deleted too", async () => {
    const lease = Number((await run("lease grant 1h")).out.toString());
    expect((await run(`kv put u/bench-0123456789ab/1 v --lease ${lease}`)).code).to.equal(0);
    await run("kv put u/order v");
    await run("kv del u/ --prefix");
    const { code, out } = await run("kv undelete u/ --prefix --since 1m");
    expect(String(out)).to.contain("skipped u/bench-0123456789ab/1");
    expect([code, (await run("kv get u/order")).code]).to.deep.equal([0, 0]);
  });

  it("in a transaction takes an invisible END only in quotes", async () => {
    await run("kv put b kept");
    expect((await run("kv txn", "\ndel a \u200b")).err).to.match(/U\+200B.*BAD_INPUT/);
    expect((await run("kv get b")).code).to.equal(0);
    await run("kv txn", '\ndel a "\u200b"');
    expect((await run("kv get b")).code).to.equal(1);
  });

  it("does not depend on a lease id from etcdctl that is read as decimal", async () => {
    for (const input of ['lease("b") = "0000000000000010"\n\ndel b', "\nput b v --lease 0000000000000010"])
      expect((await run("kv txn", input)).err).to.contain("write 16 (BAD_INPUT)");
  });
});
