import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { processRow } from "@raftkv/launcher";
import { PATIENTLY } from "../support/captured.js";
import { Program, RAFTKV } from "./running.js";

const CONTAINER = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"];
const isRunning = (pid: number): boolean => (processRow(pid)?.state ?? "ended") !== "ended";

describe("how long-running commands exit", () => {
  let client: Client;
  let env: Record<string, string>;
  const words = (line: string): string[] => [...RAFTKV, ...line.split(" "), PATIENTLY];

  before(async () => {
    const cluster = await startCluster({ nodes: 1 });
    client = await cluster.connect();
    env = { RAFTKV_ENDPOINTS: cluster.endpoint("n1") };
    await client.put("key", "there");
    await client.stream("log").append([{ body: "there" }]);
    await client.election("boss", { ttlSeconds: 600 }).campaign("there");
  });

  describe("as pid 1 of a container", () => {
    before(function () {
      if (spawnSync("unshare", [...CONTAINER.slice(1), "true"]).status === 0) return;
      console.log("      skipped: unshare cannot make a namespace of process ids here");
      this.skip();
    });

    function signal(box: Program, name: NodeJS.Signals): void {
      const { pid } = box.child;
      process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")), name);
    }

    for (const [line, name, code] of [
      ["stream read log --follow", "SIGTERM", 143],
      ["kv watch key --from-revision 1", "SIGINT", 130],
      ["top --json --interval 10ms", "SIGHUP", 129],
    ] as const) {
      it(`${line} ends with ${code} on ${name}`, async () => {
        const box = new Program([...CONTAINER, ...words(line)], env);
        await box.printed(/\n/);
        signal(box, name);
        expect(await box.ended(), box.said).to.equal(code);
      });
    }

    it("elect resigns its leadership before it exits", async () => {
      const box = new Program([...CONTAINER, ...words("elect office me --ttl 10m")], env);
      await box.printed(/me\n/);
      signal(box, "SIGTERM");
      expect(await box.ended(), box.said).to.equal(143);
      expect(await client.count({ prefix: "office/" })).to.equal(0);
    });

    it("stream append ends although its input stays open", async () => {
      const box = new Program([...CONTAINER, ...words("stream append sidecar")], env);
      box.child.stdin.write("one\n");
      await until("the line is there", () => client.stream("sidecar").info());
      signal(box, "SIGTERM");
      expect([await box.ended(), box.said]).to.deep.equal([143, ""]);
    });
  });

  describe("when the reader of stdout has gone, and there is nothing more to print", () => {
    const shell = (script: string, line: string): Program =>
      new Program(["sh", "-c", script, "sh", ...words(line)], env);

    for (const line of ["stream read log --follow", "elect boss --listen"]) {
      it(`${line} exits with 0 if stdout is a pipe`, async () => {
        const script = shell('{ "$@"; echo "code $?" >&2; } | head -n 1', line);
        expect(await script.ended()).to.equal(0);
        expect(script.said).to.include("there\n").and.include("code 0\n");
      });
    }

    it("kv watch exits if stdout is a named pipe, although it has never printed", async () => {
      const fifo = join(temporaryDirectory(), "fifo");
      const script = shell(`mkfifo ${fifo}; true < ${fifo} & "$@" > ${fifo}`, "kv watch quiet");
      expect([await script.ended(), script.said]).to.deep.equal([0, ""]);
    });

    it("kv watch keeps running while its socket is read, and exits when the socket closes", async () => {
      const watch = new Program(words("kv watch key --from-revision 1"), env);
      await watch.printed(/there/);
      await client.put("key", "again");
      await watch.printed(/again/);
      watch.child.stdout.destroy();
      expect(await watch.ended()).to.equal(0);
    });
  });

  describe("lock, whose command leaves a process in the background", () => {
    const SCRIPT = "sleep 300 >/dev/null 2>&1 & echo left=$!;";
    const left: number[] = [];
    afterEach(() =>
      left
        .splice(0)
        .filter(isRunning)
        .forEach((pid) => process.kill(pid, "SIGKILL")),
    );

    async function lock(line: string, script: string): Promise<{ run: Program; pid: number }> {
      const run = new Program([...words(`lock ${line}`), "--", "sh", "-c", script], env);
      await run.printed(/left=\d+\n/);
      const pid = Number(/left=(\d+)/.exec(run.said)?.[1]);
      left.push(pid);
      return { run, pid };
    }

    it("names that process while it holds the lock for it", async () => {
      const { pid, run } = await lock("whole", `${SCRIPT} exit 7`);
      await run.printed(new RegExp(`it started: ${pid} \\(sleep\\); with --command-only`));
      expect(await client.count({ prefix: "whole/" })).to.equal(1);
      process.kill(pid);
      expect(await run.ended()).to.equal(7);
    });

    it("frees the lock and lets the process run with --command-only", async () => {
      const { pid, run } = await lock("alone --command-only", `${SCRIPT} exit 7`);
      expect([await run.ended(), isRunning(pid)]).to.deep.equal([7, true]);
      expect(await client.count({ prefix: "alone/" })).to.equal(0);
    });

    it("hands a signal to the command alone with --command-only", async () => {
      const { pid, run } = await lock("told --command-only", `${SCRIPT} wait`);
      run.child.kill("SIGTERM");
      expect([await run.ended(), isRunning(pid)]).to.deep.equal([143, true]);
    });
  });
});
