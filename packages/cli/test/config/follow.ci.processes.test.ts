import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  lstatSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { closeWithTest, directoryForEachTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";
import { startCommand } from "../support/process.js";

/** It fails for POOL=0, and leaves a worker behind. Otherwise the file named $1 has its pid and its POOL. */
const PROGRAM = 'sleep 600 & echo "start $POOL"; [ "$POOL" != 0 ] || exit 3; echo "$$ $POOL" > "$1"; wait';

describe("raftkv config watch and run", () => {
  const cwd = directoryForEachTest();
  const read = (name: string): string => readFileSync(join(cwd(), name), "utf8");

  async function world(nodes: number) {
    const cluster = await startCluster({ nodes });
    const env = { RAFTKV_ENDPOINTS: cluster.endpoints.join() };
    const start = (line: string, command: readonly string[], more: Record<string, string> = {}) => {
      const started = startCommand(["config", ...line.split(" "), "--", ...command], cwd(), {
        ...env,
        ...more,
      });
      const close = (): Promise<number | null> => {
        started.child.kill("SIGTERM");
        return started.ended();
      };
      closeWithTest({ close: async () => void (await close()) });
      return { ...started, close };
    };
    const must = async (line: string, input = ""): Promise<string> => {
      const { code, err, out } = await raftkv(patient(line.split(" ")), { env, input: Buffer.from(input) });
      expect(code, err).to.equal(0);
      return String(out);
    };
    const apply = (text: string): Promise<string> =>
      must(
        `config apply - --format ${text.startsWith("{") ? "json" : "env"} --into shop --prune --yes --max-deletes 9`,
        text,
      );
    const status = async (more: string) => {
      const words = `config status shop --lock shop/lock ${more}`.trim().split(" ");
      const { code, out } = await raftkv(patient(words), { env });
      return { code, out: String(out) };
    };
    return { cluster, client: await cluster.connect(), start, must, apply, status };
  }

  /** Returns the pid and the POOL of a copy's program, or null if it does not run. */
  function served(name: string): { pid: number; pool: string } | null {
    try {
      const [pid = "", pool = ""] = read(name).trim().split(" ");
      process.kill(Number.parseInt(pid), 0);
      return { pid: Number(pid), pool };
    } catch {
      return null;
    }
  }

  it("watch runs its command once for each release, one at a time, and keeps the file's mode", async () => {
    const { apply, client, start } = await world(1);
    await apply("A=1\nB=1");
    symlinkSync("real.env", join(cwd(), "shop.env"));
    const script =
      "mkdir busy || exit; cat shop.env >> log; while [ -e hold ]; do sleep 0.05; done; rmdir busy; echo done";
    const watch = start("watch shop --to shop.env", ["sh", "-c", script]);
    await watch.printed(/done/);
    expect(statSync(join(cwd(), "real.env")).mode & 0o777).to.equal(0o600);
    chmodSync(join(cwd(), "real.env"), 0o640);
    writeFileSync(join(cwd(), "hold"), "");
    await (await client.lock("shop/lock")).release();
    await apply("A=2\nB=2");
    await apply("A=$(id)");
    rmSync(join(cwd(), "hold"));
    await watch.printed(/done.*done.*done/s);
    expect(read("log")).to.equal("A=1\nB=1\nA=2\nB=2\nA='$(id)'\n");
    expect(watch.output()).to.match(/^done\ndone\ndone\n$/);
    expect(statSync(join(cwd(), "real.env")).mode & 0o777).to.equal(0o640);
    expect(lstatSync(join(cwd(), "shop.env")).isSymbolicLink()).to.equal(true);
    expect(await start("watch shop", ["no-such-program"]).ended()).to.equal(127);
    await apply(JSON.stringify({ A: "it's$ecret" }));
    expect([await watch.ended(), read("real.env")]).to.deep.equal([5, "A='$(id)'\n"]);
    expect(watch.output()).to.match(/"shop\/A".*INVALID_VALUE/);
  });

  it("watch repeats a failed command until a newer release takes its place, and follows the types", async () => {
    const { apply, client, start } = await world(1);
    await apply('{"A": 1}');
    const script = "grep '\"1\"' shop.json";
    const watch = start("watch shop --to shop.json", ["sh", "-c", script]);
    await watch.printed(/exited with 1.*exited with 1/s);
    await apply('{"A": "1"}');
    await watch.printed(/"A": "1"/);
    expect(JSON.parse(read("shop.json"))).to.deep.equal({ A: "1" });
    await client.put("shop/session", Buffer.of(0xff));
    await watch.printed(/session.* not UTF-8/);
    await client.put("shop/A", Buffer.of(0xff));
    expect([await watch.ended(), watch.output()]).to.satisfy(
      ([code, text]: [number, string]) => code === 5 && /"shop\/A".*INVALID_VALUE/.test(text),
    );
  });

  it("run starts no program without settings unless they are optional, and keeps a running one", async () => {
    const { apply, client, start } = await world(1);
    const print = ["sh", "-c", 'echo "pool ${POOL-none}"; exec sleep 600'];
    const refused = start("run shop", print);
    expect([await refused.ended(), refused.output().includes("pool")]).to.deep.equal([1, false]);
    const optional = start("run shop --optional", print);
    await optional.printed(/pool none/);
    await apply('{"POOL": "1"}');
    const copy = start("run shop", print);
    for (const one of [copy, optional]) await one.printed(/pool 1/);
    await client.delete({ prefix: "shop/" });
    await Promise.all([copy.printed(/no settings/), optional.printed(/pool 1.*pool none/s)]);
    await apply("POOL=2");
    await copy.printed(/pool 2/);
    expect(copy.output()).not.to.contain("pool none");
  });

  it("both wait for a majority at their start, unless stale settings will do @long", async () => {
    const { apply, cluster, start } = await world(3);
    await apply("POOL=1");
    await cluster.settled();
    for (const name of ["n2", "n3"]) await cluster.kill(name);
    await until("n1 has no leader", async () => (await cluster.status("n1")).leader === null);
    const print = ["printenv", "POOL"];
    const waiting = start("watch shop --timeout 500ms", print);
    const stale = start("run shop --consistency serializable", print);
    expect([await stale.ended(), stale.output()]).to.deep.equal([0, "1\n"]);
    await waiting.printed(/keeps trying/);
    await cluster.start("n2");
    await waiting.printed(/^1$/m);
  });

  it("run restarts only for a change of its variables, and passes on signals and the exit code", async () => {
    const { apply, client, start } = await world(1);
    await apply('{"db": {"host": "$(touch run)"}, "SET": 1}');
    const script = 'trap "exit 7" TERM; sleep 600 & echo "$db_host $SET ${instance-none}"; wait';
    const copy = start("run shop", ["sh", "-c", script], { SET: "mine" });
    await copy.printed(/mine none/);
    await client.put("shop/instance", "a", { lease: await client.lease({ ttlSeconds: 600 }) });
    await client.put("shop/session", "a", { ttlSeconds: 600 });
    await client.put("shop/SET", "2");
    await client.put("shop/db/host", "b");
    await copy.printed(/^b /m);
    expect(await copy.close()).to.equal(7);
    expect(copy.output()).to.equal(
      "warning: the variable SET is set already, and wins over its setting\n$(touch run) mine none\nrestarting sh with new settings\nb mine none\n",
    );
    expect(existsSync(join(cwd(), "run"))).to.equal(false);
    expect(await start("run shop --lock l", ["sh", "-c", "exit 9"]).ended()).to.equal(9);
  });

  it("a setting that crashes the program takes down one of five copies, and the printed undo heals it (C26, C27)", async () => {
    const { apply, client, must, start, status } = await world(1);
    await apply("POOL=20");
    const names = ["a", "b", "c", "d", "e"];
    const copies = names.map((name) => ({
      name,
      ...start("run shop --lock shop/lock --min-uptime 1s", ["sh", "-c", PROGRAM, "sh", name]),
    }));
    const pools = (): string =>
      names
        .map((name) => served(name)?.pool ?? "down")
        .toSorted()
        .join();
    const release = async (text: string) => {
      const before = copies.map((copy) => copy.output().length);
      const undo = /raftkv (kv undo \d+)/.exec(await apply(text))?.[1] ?? "";
      const failsTwice = (copy: (typeof copies)[number], at: number): boolean =>
        /keeps the turn.*keeps the turn/s.test(copy.output().slice(before[at]));
      return { undo, failed: await until("a copy has failed twice", () => copies.find(failsTwice) ?? null) };
    };
    await until("all serve", () => pools() === "20,20,20,20,20");
    const pids = names.map((name) => served(name)?.pid);

    const { failed, undo } = await release("POOL=0");
    expect(pools()).to.equal("20,20,20,20,down");
    const verdict = await status("--wait");
    expect(verdict.code).to.equal(1);
    expect(verdict.out).to.include(`:${failed.child.pid}:`).and.include("exited with 3").and.include(undo);
    await must(undo);
    await until("all serve again", () => pools() === "20,20,20,20,20");
    expect(names.filter((name, at) => served(name)?.pid !== pids[at])).to.deep.equal([failed.name]);

    // Neither an unrelated crash nor the end of the failing copy spreads the setting.
    const second = await release("POOL=0");
    const [other] = copies.filter((copy) => copy !== second.failed);
    process.kill(served(other?.name ?? "")?.pid as number, "SIGKILL");
    await other?.printed(/with its old settings\nstart 20/);
    expect(await second.failed.close()).to.equal(3);
    await until("the next copy is warned", () =>
      copies.some((copy) => copy.output().includes("another copy has failed")),
    );
    await until("four serve", () => pools() === "20,20,20,20,down");

    // The supervisor's new copy fails too, which renews the mark. Another change does not spread the setting either.
    const replace = () =>
      start("run shop --lock shop/lock --min-uptime 1s", ["sh", "-c", PROGRAM, "sh", second.failed.name]);
    const markLeftMs = async () => (await client.timeToLive("shop/lock/restarting"))?.remainingMs ?? 0;
    await until("the mark has aged", async () => (await markLeftMs()) < 596_000);
    const markBefore = await markLeftMs();
    expect(await replace().ended()).to.equal(3);
    expect(await markLeftMs()).to.be.above(markBefore);
    await apply("POOL=0\nOTHER=1");
    const third = start("run shop --lock shop/lock", ["sh", "-c", "exit 3"]);
    await third.ended();
    // Undoing the last of two bad releases would not help.
    const [, good] =
      /config show --revision (\d+) .* \| raftkv config apply/.exec((await status("")).out) ?? [];
    expect(await must(`config show shop --revision ${good}`)).to.equal("POOL=20\n");
    expect(pools()).to.equal("20,20,20,20,down");

    await apply("POOL=30");
    replace();
    expect(await status("--wait --copies 5")).to.include({ code: 0 });
    expect(pools()).to.equal("30,30,30,30,30");
    expect(await client.get("shop/lock/restarting")).to.equal(null);
  });

  it("the turn passes on only when the check answers, and a thread dump ends nothing @long", async () => {
    const { apply, client, start, status } = await world(1);
    await apply("POOL=1");
    expect((await status("")).out).to.include("no copy of shop/ is registered");
    let [isHealthy, checks] = [true, 0];
    const server = createServer((_, reply) => {
      checks += 1;
      reply.writeHead(isHealthy ? 200 : 503).end();
    }).listen(0, "127.0.0.1");
    closeWithTest({ close: async () => void server.close() });
    await once(server, "listening");
    const line = `run shop --lock shop/lock --min-uptime 200ms --grace 1s --check 127.0.0.1:${(server.address() as AddressInfo).port}`;
    const source =
      'process.on("SIGQUIT", () => console.log("dump")); console.log("pool", process.env.POOL); setInterval(() => {}, 1000)';
    const copies = [1, 2].map(() => start(line, [process.execPath, "--eval", source]));
    expect(await status("--wait --copies 2")).to.include({ code: 0 });
    expect((await status("--copies 3")).out).to.include("only 2 of 3 copies");
    for (const copy of copies) {
      await copy.printed(/pool 1/);
      copy.child.kill("SIGQUIT");
      await copy.printed(/dump/);
    }
    [isHealthy, checks] = [false, 0];
    await apply("POOL=2");
    await until("the check has failed three times", () => checks >= 3);
    const { code, out } = await status("--json");
    const states = (JSON.parse(out) as { copies: { state: string }[] }).copies.map(({ state }) => state);
    expect([code, ...states.toSorted()]).to.deep.equal([1, "outdated", "starting"]);
    isHealthy = true;
    expect(await status("--wait")).to.include({ code: 0 });
    await client.put("shop/POOL", "3", { ttlSeconds: 600 });
    await copies[0]?.printed(/warning: the setting "POOL" is left out/);
  });

  it("no copy begins its turn after another has crashed with the release @long", async () => {
    const { apply, start, status } = await world(1);
    await apply("POOL=1");
    const line = "run shop --lock shop/lock --min-uptime 200ms";
    const waiting = start(line, ["sh", "-c", 'echo "pool $POOL"; exec sleep 600']);
    expect(await status("--wait")).to.include({ code: 0 });
    waiting.child.kill("SIGSTOP");
    await apply("POOL=2");
    expect(await start(line, ["sh", "-c", "sleep 1; exit 4"]).ended()).to.equal(4);
    waiting.child.kill("SIGCONT");
    await waiting.printed(/another copy has failed/);
    await apply("POOL=3");
    await waiting.printed(/pool 3/);
    expect(waiting.output()).not.to.include("pool 2");
  });

  it("status names an overriding variable, and leads a lone copy back past two bad releases @long", async () => {
    const { apply, cluster, must, start, status } = await world(1);
    const endpoints = `--endpoints ${cluster.endpoints.join()}`;
    expect(await apply("POOL=20\nSET=1")).to.include(endpoints);
    start("run shop --lock shop/lock --min-uptime 1s", ["sh", "-c", PROGRAM, "sh", "lone"], { SET: "mine" });
    const { code, err } = await raftkv(
      patient(`config status shop --lock shop/lock --wait ${endpoints}`.split(" ")),
    );
    expect([code, /the variable SET is set already/.test(err)]).to.deep.equal([0, true]);
    await apply("POOL=0");
    await apply("POOL=0\nOTHER=1");
    const [show = ""] = /config show .*(?= \|)/.exec((await status("--wait")).out) ?? [];
    expect(show).to.include(endpoints);
    expect(await must(show)).to.equal("POOL: 20\nSET: 1\n");
  });

  it("status takes no copy that overrides the bad setting for proof @long", async () => {
    const { apply, must, start, status } = await world(1);
    await apply("POOL=20");
    for (const env of [{}, { POOL: "5" }])
      start("run shop --lock shop/lock --min-uptime 1s", ["sh", "-c", PROGRAM, "sh", "any"], env);
    expect(await status("--wait --copies 2")).to.include({ code: 0 });
    await apply("POOL=0");
    expect((await status("--wait")).out).to.include("kv undo");
    await apply("POOL=0\nOTHER=1");
    const [show = ""] = /config show .*(?= \|)/.exec((await status("--wait")).out) ?? [];
    expect(await must(show)).to.equal("POOL: 20\n");
  });

  it("an undone release blocks no other, although its failed copy was stopped @long", async () => {
    const { apply, start, status } = await world(1);
    await apply("POOL=20");
    const copies = ["x", "y"].map((name) =>
      start("run shop --lock shop/lock --min-uptime 1s", ["sh", "-c", PROGRAM, "sh", name]),
    );
    expect(await status("--wait --copies 2")).to.include({ code: 0 });
    await apply("POOL=0");
    await (
      await until(
        "a copy fails",
        () => copies.find((copy) => copy.output().includes("keeps the turn")) ?? null,
      )
    ).close();
    await apply("POOL=20");
    await apply("POOL=30");
    expect(await status("--wait")).to.include({ code: 0 });
  });

  it("watch leaves a file alone that has more than a new cluster @long", async () => {
    const { apply, start } = await world(1);
    writeFileSync(join(cwd(), "kept.json"), '{"A": 1}');
    const watch = start("watch shop --to kept.json", ["cat", "kept.json"]);
    await watch.printed(/stays as it is\n$/);
    expect(read("kept.json")).to.equal('{"A": 1}');
    await apply("A=2");
    await watch.printed(/"A": 2/);
    await start("watch none --to new.json", ["cat", "new.json"]).printed(/\{\}/);
  });
});
