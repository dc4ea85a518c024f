import { connect, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

const EXIT_NOTHING_FOUND = 1;
const EXIT_REFUSED = 5;

describe("raftkv kv revert, kv undo and queue unpurge (F17)", () => {
  const { env, json, must, node, run } = commandsOnOneNode();
  // The client named "bad" plays a faulty release, whose writes are reverted. The writes of "good" must survive.
  let bad: Client;
  let good: Client;

  before(async () => {
    const named = (clientName: string) =>
      connect({ endpoints: [node.endpoint], clientName, timeoutMs: PATIENCE_MS });
    [bad, good] = [await named("bad"), await named("good")];
    await until("changes have times", async () => {
      await good.put("probe", "");
      const [last] = (await good.history("probe")).entries;
      return last?.author?.client === "good" && !last.isTimeApproximate;
    });
  });
  after(() => Promise.all([bad.close(), good.close()]));

  /** Runs a line as a shell would, with its quotes. The word after "|" or "&&" is the program's name. */
  async function shell(line: string) {
    let last = { code: 0, err: "", out: "" };
    for (const command of line.split(/ (?:\||&&) \S+ /)) {
      const words = (command.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replaceAll("'", ""));
      const { code, err, out } = await run(words, {
        env: { ...env(), XDG_STATE_HOME: temporaryDirectory() },
        input: Buffer.from(last.out),
      });
      last = { code, err, out: out.toString() };
    }
    return last;
  }
  /** Returns the command that stderr suggests after `label`, without the program's name. */
  const suggestion = (label: string, { err }: { err: string }): string =>
    new RegExp(`${label}: \\S+ (.*)`).exec(err)?.[1] ?? err;
  /** Returns the keys under `prefix` as "key=value key=value", with the prefix removed. */
  const contents = async (prefix: string): Promise<string> =>
    (await good.getRange({ prefix })).entries
      .map((kv) => `${kv.key.slice(prefix.length)}=${kv.text()}`)
      .join(" ");
  const untilExpired = (key: string) =>
    until(`${key} has expired`, async () => (await good.history(key)).entries[0]?.deletes === 1);

  it("shows the values, reverts them, can be repeated, and can be reverted in turn", async () => {
    // Each key is named after what the bad client does to it. "between" has a good write between two bad ones, and
    // "later" has one after the bad one.
    for (const key of ["between", "deleted", "expired", "later", "twice"]) await good.put(`p/${key}`, "old");
    for (const key of ["between", "created", "later", "twice"]) await bad.put(`p/${key}`, "1");
    for (const key of ["between", "later"]) await good.put(`p/${key}`, "new");
    for (const key of ["between", "twice"]) await bad.put(`p/${key}`, "2");
    await bad.delete("p/deleted");
    await bad.put("p/expired", "1", { ttlSeconds: 0.01 });
    await untilExpired("p/expired");
    const wrong = "between=2 created=1 later=new twice=2";
    const right = "between=new deleted=old expired=old later=new twice=old";

    const line = "kv revert p/ --prefix --since 10m --by bad";
    const dry = await shell(`${line} --dry-run`);
    expect(dry.out).to.match(/^p\/between +2 +new\np\/created +1 +\(no key\)\np\/deleted +\(no key\) +old$/m);
    expect(await contents("p/")).to.equal(wrong);

    const done = await shell(suggestion("to do exactly this", dry));
    expect(done.code, done.err).to.equal(0);
    expect(await contents("p/")).to.equal(right);
    expect(done.out).to.contain("skipped p/later: it has changed since\n");
    expect(done.out).to.match(/may remain in p\/between: .*\nreverted 5 keys/);
    expect((await shell(line)).out).to.contain("reverted 0 keys, 5 needed no change, 1 skipped");

    await shell(suggestion("to undo this", done));
    expect(await contents("p/")).to.equal(wrong);
    await shell(line);
    expect(await contents("p/")).to.equal(right);
  });

  it("brings no bad value back when the period has moved past the first bad change", async () => {
    await good.put("moved", "old");
    const { revision } = await bad.put("moved", "1");
    await bad.put("moved", "2");
    const revertFrom = (first: number) => shell(`kv revert moved --keep-undos --from-revision ${first}`);
    expect((await revertFrom(revision)).code).to.equal(0);
    expect((await revertFrom(revision + 1)).code).to.equal(EXIT_REFUSED);
    expect((await revertFrom(revision + 2)).code).to.equal(EXIT_NOTHING_FOUND);
    expect(await contents("moved")).to.equal("=old");
  });

  it("leaves locks, queues and streams alone, and refuses if a key would keep its bad value (F15)", async () => {
    const app = bad.namespace("app/");
    await app.lock("lock");
    await app.queue("q").add(1);
    await app.stream("s").append([{ body: "x" }]);
    await app.put("plain", "1");
    await app.put("leased", "1", { lease: await app.lease({ ttlSeconds: 600 }) });
    const before = await contents("app/");
    const refused = await shell("kv revert app/ --prefix --since 10m");
    expect(refused.code).to.equal(EXIT_REFUSED);
    expect(await contents("app/")).to.equal(before);
    expect(refused.err).to.contain(
      "1 key cannot be reverted, so nothing was written: --partial would revert 1 other key (app/plain)",
    );
    expect((await shell("kv revert app/ --prefix --since 10m --partial")).code).to.equal(0);
    expect(await contents("app/")).to.equal(before.replace(" plain=1", ""));
  });

  it("does not mistake an overwritten key for a lock, although its name looks like one", async () => {
    const lease = await bad.lease({ ttlSeconds: 600 });
    const likeLock = `all/z/${lease.id.toString(16)}`;
    await good.put(likeLock, "old");
    await bad.put(likeLock, "", { lease });
    const { skipped } = await good.revert(
      { prefix: "all/" },
      { since: new Date(0), by: "bad", dryRun: true },
    );
    expect(skipped.map(({ reason }) => reason)).to.deep.equal(["lease"]);
  });

  it("deletes a key whose good value would have expired", async () => {
    const ttl = { ttlSeconds: 0.3 };
    await Promise.all([good.put("flash/a", "1", ttl), good.put("flash/b", "1", ttl)]);
    await bad.put("flash/a", "0");
    await untilExpired("flash/b");
    const line = "kv revert flash/a --since 10m --by bad";
    expect((await shell(`${line} --dry-run`)).out).to.match(/^flash.a +0 +\(no key\)$/m);
    expect((await shell(line)).code).to.equal(0);
    expect(await contents("flash/")).to.equal("");
  });

  it("includes the change whose time is given, and warns of writes on either side of the period", async () => {
    await bad.put("cut/a", "1");
    const timeOf = async (key: string) => Number((await good.history(key)).entries[0]?.time);
    await until("time has passed", async () => {
      await good.put("probe", "");
      return (await timeOf("probe")) > (await timeOf("cut/a"));
    });
    const { revision } = await bad.put("cut/b", "1");
    await bad.put("cut/c", "1");
    const line = `kv revert cut/ --prefix --since ${await timeOf("cut/b")} --to-revision ${revision}`;
    for (const by of ["", "--by bad"])
      expect((await shell(`${line} ${by}`)).err).to.match(
        /bad, .* just before the period.*\n.*bad, .* after the period/,
      );
    expect(await contents("cut/")).to.equal("a=1 c=1");
    expect((await shell("kv revert cut/ --prefix --since 10m")).err).not.to.contain("warning");
  });

  it("warns of a write after the period although --by also selects the revert's own writes", async () => {
    const { revision } = await bad.put("shared/a", "1");
    await bad.put("shared/b", "1");
    const period = `--from-revision ${revision} --to-revision ${revision}`;
    const { err } = await shell(`kv revert shared/ --prefix ${period} --by 127.0.0.1`);
    expect(err).to.match(/bad, .* after the period/);
    expect(await contents("shared/")).to.equal("b=1");
  });

  it("prints a command that undoes the revert, but not the operator's other writes", async () => {
    await bad.put("own/a", "1");
    const line = suggestion("to undo this", await shell("kv revert own/ --prefix --since 10m"));
    await must("kv put own/b 2");
    await shell(line.replace(/--to-revision \d+/, ""));
    expect(await contents("own/")).to.equal("a=1 b=2");
  });

  it("reverts large values in several steps, and shows where they differ @long", async () => {
    const value = (end: string): string => "é".repeat(450_000) + end;
    for (let at = 0; at < 12; at++) {
      await good.put(`large/${at}`, value("old"));
      await bad.put(`large/${at}`, value("bad"));
    }
    const { err, out } = await shell("kv revert large/ --prefix --since 10m --by bad --dry-run");
    expect(out + err)
      .to.match(/^large\/0 +…é+bad +…é+old$/m)
      .and.contain("and 2 more keys");
    const { restored, revisions } = await good
      .namespace("large/")
      .revert({ prefix: "" }, { since: new Date(0), by: "bad" });
    expect(restored).to.equal(12);
    expect(revisions, "two values of 900 kB in each step").to.have.length(6);
  });

  it("undoes revisions from the newest backwards, but not past a later write of the same value", async () => {
    await good.put("back", "a");
    const changes = [
      await bad.put("back", "b"),
      await bad.put("back", "a"),
      await bad.put("back", "b"),
      await bad.delete("back"),
      await bad.put("back", "c"),
    ];
    for (const { revision } of changes.toReversed()) await must(`kv undo ${revision}`);
    expect(await contents("back")).to.equal("=a");

    const { revision } = await bad.put("back", "d");
    await good.put("back", "d");
    expect((await shell(`kv undo ${revision}`)).code).to.equal(EXIT_REFUSED);
    const goodHistory = await must("kv history back --by good --limit 2");
    expect(goodHistory.match(/put ./g)).to.deep.equal(["put d", "put a"]);
  });

  it("refuses to undo a write once the undo of a later, equal one has been undone", async () => {
    const first = await good.put("reinstated", "on");
    await good.put("reinstated", "off");
    const { revisions } = await good.undo((await good.put("reinstated", "on")).revision);
    await must(`kv undo ${revisions[0]}`);
    expect((await shell(`kv undo ${first.revision}`)).code).to.equal(EXIT_REFUSED);
  });

  it("refuses to undo a write that the same client has repeated, even after the undo of a later one", async () => {
    await good.put("repeated", "open");
    const first = await bad.put("repeated", "paid");
    await bad.put("repeated", "paid");
    const { err } = await shell(`kv undo ${first.revision}`);
    expect(err).to.contain("--from-revision").and.contain("UNDO_CONFLICT");

    const wrong = await bad.put("repeated", "wrong");
    await must(`kv undo ${wrong.revision}`);
    expect((await shell(`kv undo ${first.revision} repeated`)).code).to.equal(EXIT_REFUSED);
  });

  it("refuses to undo a write whose value another client has changed and then set again", async () => {
    const first = await bad.put("flag", "on");
    await good.put("flag", "off");
    await good.put("flag", "on");
    const wrong = await bad.put("flag", "wrong");
    await must(`kv undo ${wrong.revision}`);
    expect((await shell(`kv undo ${first.revision}`)).code).to.equal(EXIT_REFUSED);
  });

  it("suggests, in a key's history, an undo of only that key", async () => {
    const { revision } = await bad.txn().then(put("o/1", "paid"), put("o/2", "wrong")).commit();
    const line = suggestion("to revert a revision", await shell("kv history o/2"));
    await shell(line.replace("REVISION", `${revision}`));
    expect(await contents("o/")).to.equal("1=paid");
  });

  it("kv history hides the keys of queues and locks, unless they are asked for", async () => {
    const app = good.namespace("f/");
    // This is an ordinary key, although it is empty and its name looks like an id.
    await app.put("20260131094107", "");
    await app.delete("20260131094107");
    await (await app.lock("lock")).release();
    await app.queue("q").remove((await app.queue("q").add(1)).id);
    const { err, out } = await shell("kv history f/ --prefix --deleted");
    expect(out.match(/deleted .*/g)).to.deep.equal(["deleted f/20260131094107"]);
    expect(err).to.contain("--all");
    for (const rest of ["f/ --all", "f/ --json", "f/lock/"])
      expect(await must(`kv history ${rest} --prefix --deleted`)).to.contain("f/lock/");
    await good.put("f/20260131094107", "");
    expect((await shell("kv history f/ --prefix --deleted")).out).to.equal("");
    expect(await json("kv history f/ --prefix")).to.have.keys("entries", "more", "isComplete");
  });

  it("queue purge names --all if it finds no dead job but others", async () => {
    await good.queue("alive").add(1);
    const { code, err, out } = await shell("queue purge alive --yes");
    expect({ code, out }).to.deep.equal({ code: 0, out: "0 jobs removed\n" });
    expect(err).to.equal("hint: no job is dead; --all removes the others too\n");
  });

  it("queue purge names another namespace with that queue, rather than --all", async () => {
    await good.queue("twice").add(1);
    await good.namespace("shop/").queue("twice").add(1);
    const { err } = await shell("queue purge twice --yes");
    expect(err).to.contain("shop/").and.not.contain("--all");
  });

  it("queue purge prints the command that brings back the purged jobs and no others", async () => {
    const queue = good.namespace("shop/").queue("mail");
    const large = "x".repeat(2_000);
    const dead = await queue.add(large, { attempts: 1 });
    const worker = queue.work(() => Promise.reject(new Error("no")), { onError: () => {} });
    await until("the job is dead", async () => (await queue.counts()).dead === 1);
    await worker.close();
    const waiting = await queue.add(1);
    await queue.add(large, { delayMs: 3_600_000 });
    const counts = await queue.counts();

    const purgeOfAll = await shell("queue purge mail --namespace shop/ --all --yes");
    await shell(suggestion("jobs back", purgeOfAll));
    expect(await queue.counts()).to.deep.equal(counts);

    const purgeOfDead = await shell("queue purge mail --namespace shop/ --yes");
    await queue.remove(waiting.id);
    await shell(suggestion("jobs back", purgeOfDead));
    expect(await queue.counts()).to.deep.equal({ ...counts, waiting: 0 });
    expect((await queue.get(dead.id))?.data).to.equal(large);
  });

  it("queue unpurge brings back no job that finished during the purge or after an earlier unpurge @long", async () => {
    const queue = good.queue("busy");
    const ids = Array.from({ length: 500 }, (_, at) => at);
    await Promise.all(ids.map((at) => queue.add(at, { keepMs: at % 9 === 0 ? 600_000 : 0 })));
    const worker = queue.work(async ({ data }, tx) => tx.increment(`effects/${String(data)}`), {
      onError: () => {},
    });
    await queue.add("keeps the purge from being empty", { delayMs: 600_000 });
    const wayBack = suggestion("jobs back", await shell("queue purge busy --all --yes"));
    expect((await shell(wayBack.replace("busy", "bussy"))).code).to.equal(EXIT_NOTHING_FOUND);
    await Promise.all([shell(wayBack), shell(wayBack)]);
    await until("all have run", async () => (await good.count({ prefix: "effects/" })) === ids.length);
    expect((await shell(wayBack)).out).to.equal("0 jobs brought back\n");
    await worker.close();
    expect(await queue.counts()).to.deep.equal({ waiting: 0, delayed: 1, active: 0, dead: 0 });
    const effects = (await good.getRange({ prefix: "effects/" })).entries;
    const ranTwice = effects.filter((kv) => kv.text() !== "1");
    expect(ranTwice).to.deep.equal([]);
  });

  it("passes over touches, and names a key in which an earlier change may remain", async () => {
    await good.put("mixed/session", "good", { ttlSeconds: 600 });
    const { revision } = await bad.put("mixed/session", "bad", { keepTtl: true });
    await good.touch("mixed/session", { ttlSeconds: 700 });
    await bad.put("mixed/session", "worse", { keepTtl: true });
    await good.touch("mixed/session", { ttlSeconds: 800 });
    await bad.increment("mixed/sum", 1_000);
    await good.increment("mixed/sum");
    await bad.increment("mixed/sum", 1_000);

    const line = `kv revert mixed/ --prefix --by bad --from-revision ${revision}`;
    const preview = JSON.parse((await shell(`${line} --dry-run --json`)).out);
    expect(preview).to.deep.include({
      restored: 2,
      skipped: [],
      partlyReverted: [{ key: "mixed/sum", keyBase64: null }],
    });
    const { code, out } = await shell(line);
    expect([code, await contents("mixed/")]).to.deep.equal([0, "session=good sum=1001"]);
    expect(out).to.match(/^an earlier change may remain in mixed\/sum: .*\nreverted 2 keys/);
    expect((await shell(line)).out).to.include("may remain in mixed/sum");
  });

  it("does not delete a key that touches have kept alive", async () => {
    const { revision } = await good
      .txn()
      .then(put("alive/session", "good", { ttlSeconds: 0.3 }), put("alive/clock", "", { ttlSeconds: 0.3 }))
      .commit();
    await bad.put("alive/session", "bad", { ttlSeconds: 600 });
    await good.touch("alive/session", { ttlSeconds: 600 });
    await untilExpired("alive/clock");
    const { out } = await shell(`kv revert alive/session --by bad --from-revision ${revision + 1}`);
    expect([out, await contents("alive/")]).to.deep.equal([
      "skipped alive/session: it has changed since\n",
      "session=bad",
    ]);
  });

  it("advises an import that overwrites once the history is compacted", async () => {
    const { revision } = await bad.put("gone", "");
    await good.compact((await good.put("probe", "")).revision);
    for (const line of [`kv revert gone --from-revision ${revision}`, `kv undo ${revision}`])
      expect((await shell(line)).err).to.include("`import` them over the current values");
  });

  it("refuses a period that begins before the history", async () => {
    await good.compact((await bad.put("compacted", "1")).revision);
    const { code, err } = await shell("kv revert compacted --since 10m");
    expect(code, err).to.equal(EXIT_REFUSED);
    expect(err).to.match(/begin at .*COMPACTED/);
  });
});
