import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { connect } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, until } from "@raftkv/kit";
import { commandLineOf, sendSignal, tuning } from "@raftkv/launcher";
import type { EmbedOptions } from "../../dist/embed.js";
import { nodeOf, nodesOf, planMembers } from "./members.js";

const SERVICE = fileURLToPath(new URL("service.js", import.meta.url));

interface Surroundings {
  readonly workers?: number;
  readonly execArgv?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** Starts service.ts in a process group of its own. */
function startService(options: EmbedOptions, { env = {}, execArgv = [], workers = 0 }: Surroundings = {}) {
  const child = spawn(process.execPath, [...execArgv, SERVICE, JSON.stringify(options), String(workers)], {
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, NODE_EXTRA_CA_CERTS: "", ...env },
  });
  const { pid } = child;
  if (pid === undefined) throw new Error("the service did not start");
  closeWithTest({ close: () => sendSignal(-pid, "SIGKILL") });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text: string) => (output += text));
  /** Returns the pids of the processes that have printed `event`, in order. */
  const printers = (event: string): number[] =>
    [...output.matchAll(new RegExp(`^(\\d+) ${event}$`, "gm"))].map(([, printer]) => Number(printer));
  const printed = (event: string, times = 1): Promise<boolean> =>
    until(`"${event}" is printed ${times} times`, () => {
      if (printers(event).length < times) throw new Error(output);
      return true;
    });
  return { child, pid, printers, printed, output: () => output };
}

async function write({ members, name }: EmbedOptions): Promise<void> {
  const client = closeWithTest(
    await connect({ endpoints: members[name]?.client ?? "", timeoutMs: PATIENCE_MS }),
  );
  await client.put("key", "value");
}

describe("a service with an embedded node (C14)", () => {
  it("leaves no node behind when it is killed, even while the node starts", async () => {
    const [a] = await planMembers(1);
    for (const moment of ["starting", "running"]) {
      const service = startService(a);
      if (moment === "running") await service.printed("wrote");
      else await until("the node's process exists", () => nodesOf(a).length > 0, { everyMs: 2 });
      service.child.kill("SIGKILL");
      await until(`the ${moment} node is gone`, () => nodesOf(a).length === 0);
    }
  });

  it("runs one node for four workers, and again one after its owner is killed", async () => {
    const [a] = await planMembers(1);
    const service = startService(a, { workers: 4 });
    await service.printed("wrote", 4);
    expect(service.printers("standby")).to.have.length(3);
    const first = nodeOf(a);
    const [owner] = service.printers("running");
    if (owner === undefined) throw new Error(service.output());
    process.kill(owner, "SIGKILL");
    await until("another worker runs the node", () => {
      expect(nodesOf(a).length).to.be.at.most(1);
      return service.printers("running").length === 2;
    });
    await write(a);
    expect(nodeOf(a)).to.not.equal(first);
    expect(service.printers("(?:starting|restarting|failed)")).to.deep.equal(
      service.printers("running").slice(1),
    );
  });

  it("keeps its node through signals until it calls close(), and then exits by itself", async () => {
    const [a] = await planMembers(1);
    const service = startService(a);
    await service.printed("wrote");
    const node = nodeOf(a);
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      // A terminal signals the process group, and systemd signals every process.
      for (const pid of [-service.pid, node]) process.kill(pid, signal);
      await service.printed(signal);
      await write(a);
      expect(nodesOf(a)).to.deep.equal([node]);
    }
    // No process can ignore SIGSTOP, so this write shows that the node is outside the group.
    process.kill(-service.pid, "SIGSTOP");
    await write(a);
    process.kill(-service.pid, "SIGCONT");
    service.child.kill("SIGUSR2");
    await until("the service has exited", () => service.child.exitCode === 0);
    expect(nodesOf(a)).to.deep.equal([]);
  });

  it("does not pass its loaders, inspector or V8 flags on to the node's process", async () => {
    const [a] = await planMembers(1);
    const [loader, marks] = ["loader.cjs", "marks"].map((name) => join(dirname(a.dataDir), name));
    const mark = `require("node:fs").appendFileSync(${JSON.stringify(marks)}, process.pid + "\\n");`;
    for (const copy of ["", ".cjs"]) writeFileSync(`${loader}${copy}`, mark);
    const service = startService(a, {
      execArgv: [`--require=${loader}`, "--inspect=127.0.0.1:0"],
      env: { NODE_OPTIONS: `--require=${loader}.cjs --inspect=127.0.0.1:0 --max-semi-space-size=64` },
    });
    await service.printed("wrote");
    expect(readFileSync(marks ?? "", "utf8")).to.equal(`${service.pid}\n${service.pid}\n`);
    expect(service.output().match(/Debugger listening/g)).to.have.length(1);
    expect(commandLineOf(nodeOf(a))).to.contain(`${process.execPath} ${tuning({}).options.join(" ")} /`);
  });
});
