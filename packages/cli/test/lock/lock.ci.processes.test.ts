import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, connect as dial } from "node:net";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, closeWithTest, skipFor, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { commandsOnOneNode } from "../support/one-node-commands.js";
import { startCommand } from "../support/process.js";

describe("raftkv lock", () => {
  let client: Client;
  // This hook comes first, so that the client closes before the node stops.
  after(() => client.close());
  const { cwd, env, node, run } = commandsOnOneNode();
  before(async () => {
    client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
  });

  /** Runs in this process, so what its command prints is not captured: the scripts write files. */
  const lock = (name: string, ...args: readonly string[]) =>
    run(["lock", name, ...args], { env: { ...env(), PATH: process.env["PATH"] ?? "" } });
  const lockProcess = (name: string, ...args: readonly string[]) =>
    startCommand(["lock", name, ...args], cwd(), env());

  it("passes a rising fencing token to the command, and exits with the command's code", async () => {
    const first = lockProcess("token", "--", "sh", "-c", 'echo "token $RAFTKV_LOCK_TOKEN"; exit 7');
    expect(await first.ended(), first.output()).to.equal(7);
    await lock("token", "--", "sh", "-c", 'echo "token $RAFTKV_LOCK_TOKEN" >second');
    const token = (output: string): number => Number(/token (\d+)/.exec(output)?.[1]);
    expect(token(readFileSync(join(cwd(), "second"), "utf8"))).to.be.greaterThan(token(first.output()));
    expect(await lock("token", "--", "sh", "-c", "kill -KILL $$")).to.include({ code: 137 });
    expect(await lock("token", "--", "./no-such-program")).to.include({ code: 127 });
  });

  for (const [what, isClosed] of [
    ["closes", true],
    ["holds", false],
  ] as const)
    it(`runs the command without a kernel's file that another thread ${what} during the start`, async function () {
      skipFor(this, process.platform === "linux" ? null : "there is no /proc");
      const thread = `import fs from "node:fs"; import module from "node:module";
        const [fd, { readlinkSync }] = [fs.openSync("/proc/sys/vm/overcommit_memory"), fs];
        let isDue = ${isClosed};
        fs.readlinkSync = (path) => {
          if (isDue && path === "/proc/self/fd/" + fd) isDue = void fs.closeSync(fd);
          return readlinkSync(path);
        };
        module.syncBuiltinESMExports();`;
      const holder = startCommand(["lock", what, "--", "sh", "-c", "ls -l /proc/$$/fd"], cwd(), {
        ...env(),
        NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(thread)}`,
      });
      expect(await holder.ended(), holder.output()).to.equal(0);
      expect(holder.output()).to.include(" 1 -> ").and.not.include("overcommit_memory");
    });

  describe("after a suspend (C33)", () => {
    // The wall clock and the uptime leap an hour once the job has made the file `slept`. The node does not notice.
    const CLOCKS = `import fs from "node:fs"; import os from "node:os"; import module from "node:module";
      const [{ now }, { uptime }, leap] = [Date, os, () => (fs.existsSync(process.env.SLEPT) ? 3600 : 0)];
      Date.now = () => now() + leap() * 1000;
      os.uptime = () => uptime() + leap();
      module.syncBuiltinESMExports();`;
    const onLaptop = (name: string, ttl: string, script: string) =>
      startCommand(["lock", name, "--ttl", ttl, "--", "sh", "-c", script], cwd(), {
        ...env(),
        SLEPT: join(cwd(), name),
        NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(CLOCKS)}`,
      });
    const AWAIT_END = "echo held; until [ -e $SLEPT.end ]; do sleep 0.05; done";

    it("lets the job finish if the cluster confirms the lock", async function () {
      skipFor(this, process.platform === "linux" ? null : "only Linux leaves a suspend out of its clock");
      // The job outlasts the half second of asking, and the interval at which the guard gets its deadline.
      const job = onLaptop("slept", "10s", "touch $SLEPT; sleep 1.5");
      expect(await job.ended(), job.output()).to.equal(0);
    });

    it("gives a job no grace once the cluster has denied the lock", async function () {
      skipFor(this, process.platform === "linux" ? null : "only Linux leaves a suspend out of its clock");
      // The job would write its file well within the grace period and the margin.
      const job = onLaptop(
        "denied",
        "10m",
        `trap '' TERM; ${AWAIT_END}; touch $SLEPT; sleep 8; touch $SLEPT.late`,
      );
      await job.printed(/held/);
      await client.revokeLease((await client.getRange({ prefix: "denied/" })).entries[0]?.lease ?? 0);
      writeFileSync(join(cwd(), "denied.end"), "");
      expect(await job.ended(), job.output()).to.equal(5);
      expect(existsSync(join(cwd(), "denied.late"))).to.equal(false);
    });

    it("fails if the job ends at once, and the cluster has given the lock up", async function () {
      skipFor(this, process.platform === "linux" ? null : "only Linux leaves a suspend out of its clock");
      const job = onLaptop("expired", "10m", `${AWAIT_END}; touch $SLEPT`);
      await job.printed(/held/);
      await client.revokeLease((await client.getRange({ prefix: "expired/" })).entries[0]?.lease ?? 0);
      writeFileSync(join(cwd(), "expired.end"), "");
      expect(await job.ended(), job.output()).to.equal(5);
    });
  });

  it("shares the lock with as many as --holders allows (C32)", async () => {
    const codeWith = async (...args: string[]) =>
      (await lock("shared", "--no-wait", ...args, "--", "true")).code;
    const holder = await client.lock("shared", { holders: Infinity });
    expect([await codeWith("--holders", "2"), await codeWith()]).to.deep.equal([0, 5]);
    const second = await client.lock("shared", { holders: Infinity });
    expect([await codeWith("--holders", "2"), await codeWith("--holders", "Infinity")]).to.deep.equal([5, 0]);
    for (const wrong of [["0"], ["1.5"], ["3", "--at-least", "1s"]])
      expect(await codeWith("--holders", ...wrong)).to.equal(2);
    await Promise.all([holder.release(), second.release()]);
  });

  it("excludes others (exit code 3 after --wait, 5 with --no-wait, or --skip-code), and forwards SIGTERM", async () => {
    const holder = lockProcess("held", "--", "sh", "-c", "echo held; exec sleep 100");
    try {
      await holder.printed(/held/);
      const waited = await lock("held", "--wait", "300ms", "--", "true");
      expect(waited.code).to.equal(3);
      expect(waited.err).to.match(/TIMEOUT/);
      const refused = await lock("held", "--no-wait", "--", "true");
      expect(refused.code).to.equal(5);
      expect(refused.err).to.match(/LOCK_HELD/);
      for (const wait of ["--no-wait", "--wait=50ms"])
        expect(await lock("held", wait, "--skip-code", "42", "--", "true")).to.include({ code: 42, err: "" });
    } finally {
      holder.child.kill("SIGTERM");
    }
    expect(await holder.ended()).to.equal(143);
    expect(await lock("held", "--no-wait", "--", "true")).to.include({ code: 0 });
    expect(await lock("held", "--", "true")).to.include({ code: 0 });
  });

  it("does not take an outage that ends --wait for a skip", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const [host = "", port] = cluster.endpoint("n1").split(":");
    // The outage begins with the first request for the lock, which the node never gets.
    let outage: Promise<unknown> | undefined;
    const relay = createServer((socket) => {
      const onward = dial(Number(port), host);
      for (const end of [socket, onward]) end.on("error", () => undefined);
      onward.pipe(socket);
      socket.on("close", () => onward.destroy());
      socket.on("data", (bytes) => {
        if (bytes.includes("outage")) outage ??= cluster.stop("n1");
        if (outage === undefined) onward.write(bytes);
      });
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    closeWithTest({ close: () => void relay.close() });
    const options = [`--endpoints=127.0.0.1:${(relay.address() as AddressInfo).port}`, "--timeout=2s"];
    const { code, err } = await lock("outage", ...options, "--wait=50ms", "--skip-code=0", "--", "true");
    await outage;
    expect([code, err.startsWith("error: ")], err).to.deep.equal([3, true]);
  });

  it("removes its key from the lock's queue when it gets SIGINT while waiting", async () => {
    const places = (): Promise<number> => client.count({ prefix: "queue/" });
    const held = await client.lock("queue", { ttlSeconds: 600 });
    const waiting = lockProcess("queue", "--ttl", "1h", "--", "true");
    await until("it waits", async () => ((await places()) === 2 ? true : null));
    waiting.child.kill("SIGINT");
    await waiting.ended();
    expect(waiting.child.signalCode).to.equal("SIGINT");
    // The command waits only half a second for its cleanup to be confirmed, and an fsync can take longer.
    await until("its place is gone", async () => ((await places()) === 1 ? true : null));
    await held.release();
  });

  for (const [at, [how, ...flags]] of [
    ["key is deleted"],
    ["lease is revoked"],
    ["key is deleted", "--at-least=1h"],
    ["key is overwritten", "--at-least=1h"],
    ["key gets another lease", "--at-least=1h"],
    ["lease is revoked", "--at-least=1h"],
  ].entries())
    it(`exits with 5 if its ${[how, ...flags].join(" under ")} and the command ends before the next renewal (C23)`, async () => {
      const name = `short-${at}`;
      const script = `: >${name}-held; until [ -e ${name}-end ]; do sleep 0.05; done`;
      const holder = lock(name, "--ttl", "1h", ...flags, "--", "sh", "-c", script);
      await until("it is held", () => (existsSync(join(cwd(), `${name}-held`)) ? true : null));
      const [entry] = (await client.getRange({ prefix: `${name}/` })).entries.toSorted(
        (a, b) => a.createRevision - b.createRevision,
      );
      if (how === "key is deleted") await client.delete(entry?.key ?? "");
      else if (how === "key is overwritten") await client.put(entry?.key ?? "", "mine");
      else if (how === "key gets another lease")
        await client.put(entry?.key ?? "", "mine", { lease: await client.lease({ ttlSeconds: 3600 }) });
      else await client.revokeLease(entry?.lease ?? 0);
      writeFileSync(join(cwd(), `${name}-end`), "");
      const { code, err } = await holder;
      expect([code, err.includes("(it exited with 0)"), err.includes("LOCK_LOST")], err).to.deep.equal([
        5,
        true,
        true,
      ]);
    });

  it("exits with the command's code if the keys are deleted after it has ended, to end --at-least early", async () => {
    const first = await client.lock("early");
    const holder = lockProcess("early", "--ttl", "1h", "--at-least", "1h", "--", "true");
    const stand = (count: number) =>
      until(`${count} are in line`, async () => (await client.count({ prefix: "early/" })) === count);
    await stand(2);
    // This waiter is ahead of the reservation, so the holder stays.
    const waiter = client.lock("early");
    await stand(3);
    await first.release();
    await until("it stays", () => holder.output().includes("others wait"));
    await client.delete({ prefix: "early/" });
    await (await waiter).release();
    expect(await holder.ended(), holder.output()).to.equal(0);
  });

  it("sends SIGTERM to the command when the lock is lost, and exits with 5 despite --skip-code", async () => {
    const script = 'trap ": >told; exit 0" TERM; : >held; while :; do sleep 0.05; done';
    const holder = lock("lost", "--ttl", "5s", "--no-wait", "--skip-code", "0", "--", "sh", "-c", script);
    await until("it is held", () => (existsSync(join(cwd(), "held")) ? true : null));
    const { entries } = await client.getRange({ prefix: "lost/" });
    await client.revokeLease(entries[0]?.lease ?? 0);
    const { code, err } = await holder;
    expect(code).to.equal(5);
    expect(err).to.match(/LOCK_LOST/);
    expect(existsSync(join(cwd(), "told"))).to.equal(true);
  });
});
