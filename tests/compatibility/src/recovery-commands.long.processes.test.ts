// Gives every command that `recover`, a stopped node or `health` prints to a shell, exactly as it was printed.
import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PATIENTLY, closeWithTest, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { LAST_RELEASE } from "./releases.js";

const FOUNDERS = ["n1", "n2", "n3"];

interface Run {
  readonly child: ChildProcess;
  readonly ended: Promise<unknown>;
  text: string;
}

/** Machines whose settings are in files, and each of which has its own version of the command. */
async function machines({
  witness = "",
  older = {},
}: { witness?: string; older?: Record<string, string> } = {}) {
  const top = join(temporaryDirectory(), "a folder");
  const names = [...FOUNDERS, "n4"];
  const ports = await freePorts(2 * names.length);
  const client = (name: string) => `127.0.0.1:${ports[names.indexOf(name)]}`;
  const peer = (name: string) => `127.0.0.1:${ports[names.length + names.indexOf(name)]}`;
  const list = FOUNDERS.map((name) => `${name}=${peer(name)}${name === witness ? "/witness" : ""}`).join();
  const runs: Run[] = [];
  const nodes = new Map<string, Run>();
  closeWithTest({
    async close() {
      for (const { child, ended } of runs) await (child.kill("SIGKILL"), ended);
      rmSync(join(top, ".."), { recursive: true, force: true });
    },
  });
  for (const name of names) {
    mkdirSync(join(top, name), { recursive: true });
    const settings = {
      name,
      auto: true,
      witness: name === witness,
      "data-dir": join(top, name, "data"),
      "listen-client": client(name),
      "listen-peer": peer(name),
      "initial-cluster": list,
      "replace-after-ms": 3_000,
    };
    writeFileSync(join(top, `${name}.yaml`), JSON.stringify(settings));
    const script = `#!/bin/sh\nexec '${process.execPath}' '${older[name] ?? TODAY.executable}' "$@"\n`;
    writeFileSync(join(top, name, "raftkv"), script, { mode: 0o755 });
  }

  function begin(name: string, line: string): Run {
    const PATH = `${join(top, name)}:${process.env["PATH"]}`;
    // The variable stands for "with its settings".
    const settings = line.includes("--config") ? {} : { RAFTKV_CONFIG: `${name}.yaml` };
    const env = { PATH, RAFTKV_ENDPOINTS: client(name), ...settings };
    const child = spawn("sh", ["-c", `exec ${line}`], { cwd: top, env, stdio: ["ignore", "pipe", "pipe"] });
    const run = { child, ended: once(child, "close"), text: "" };
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (piece: Buffer) => (run.text += piece.toString()));
    runs.push(run);
    return run;
  }
  async function ends(run: Run | undefined, code: number | null): Promise<string> {
    await run?.ended;
    if (code !== null) expect(run?.child.exitCode, run?.text).to.equal(code);
    return run?.text ?? "";
  }
  const page = (name: string, path: string, init?: RequestInit) =>
    fetch(`http://${client(name)}${path}`, init);
  const all = {
    peer,
    folder: (name: string) => join(top, name),
    run: (name: string, line: string, code: number | null = 0) => ends(begin(name, line), code),
    start: (name: string, line = `raftkv node start --config ${name}.yaml`) =>
      void nodes.set(name, begin(name, line)),
    stop: (name: string) => (nodes.get(name)?.child.kill(), ends(nodes.get(name), 0)),
    /** Returns the message with which an old node stops. */
    lastWords: async (name: string) => /^error: .*/m.exec(await ends(nodes.get(name), 77))?.[0] ?? "",
    has: async (name: string, key: string) => (await page(name, `/kv/${key}`)).ok,
    write: (name: string, key: string) =>
      until(`${name} writes`, async () => (await page(name, `/kv/${key}`, { method: "PUT", body: "1" })).ok),
    async vote(...voters: string[]) {
      for (const name of voters) await until(`${name} votes`, async () => (await page(name, "/voting")).ok);
    },
    clusterId: async (name: string) =>
      ((await (await page(name, "/v1/status")).json()) as { clusterId: string }).clusterId,
  };
  for (const name of FOUNDERS) all.start(name);
  await all.vote(...FOUNDERS);
  await all.write("n1", "first");
  return all;
}

type Machines = Awaited<ReturnType<typeof machines>>;

function printed(text: string, pattern: RegExp): string {
  return pattern.exec(text)?.[1] ?? expect.fail(`nothing matches ${pattern} in: ${text}`);
}

const returnOf = (text: string, name: string) =>
  printed(text, new RegExp(`^ +(raftkv recover .*${name}.yaml.*)$`, "m"));
const REJOIN = /`(raftkv recover [^`]*--rejoin [^`]*)`/;

/** Stops the founders, recovers on one, and returns the command's output once that node serves. */
async function recoverOn(all: Machines, survivor: string): Promise<string> {
  for (const name of new Set([survivor, ...FOUNDERS])) await all.stop(name);
  const text = await all.run(survivor, `raftkv recover --config ${survivor}.yaml --yes`);
  all.start(survivor);
  await all.write(survivor, "recovered");
  return text;
}

/** n1 follows the output of `recover`, and n3 its own last words. */
async function recoverAndRejoin(all: Machines): Promise<void> {
  const text = await recoverOn(all, "n2");
  all.start("n1", returnOf(text, "n1"));
  all.start("n3");
  await all.run("n3", printed(await all.lastWords("n3"), REJOIN));
  all.start("n3");
  await all.vote(...FOUNDERS);
}

async function undo(all: Machines, survivor: string, oldId: string): Promise<void> {
  const old = FOUNDERS.filter((name) => name !== survivor);
  for (const name of old) all.start(name);
  const messages = await Promise.all(old.map(all.lastWords));
  for (const message of messages) expect(message).to.match(/last committed a write at 20\d\d-/);
  expect(await all.run(survivor, "raftkv health", null)).not.to.include("write to both");
  await all.stop(survivor);
  for (const [at, name] of old.entries()) {
    await all.run(name, printed(messages[at] ?? "", /`(rm .*?)`/));
    all.start(name);
  }
  await all.write("n1", "undone");
  all.start(survivor, `raftkv recover --config ${survivor}.yaml --rejoin ${oldId} --start`);
  await until("the survivor is back", () => all.has(survivor, "undone"));
  expect(await all.has(survivor, "recovered")).to.equal(false);
}

describe("the commands that a recovery prints (R37, R38, R40)", () => {
  it("bring three full members back, also one whose machine is rolled back later", async () => {
    const all = await machines();
    const text = await recoverOn(all, "n2");
    expect(text).to.match(/^warning: .*n1, n3 will stop/);
    cpSync(all.folder("n1"), all.folder("copy"), { recursive: true });
    all.start("n1", returnOf(text, "n1"));
    await all.vote("n1");
    await all.run("n3", printed(await all.run("n2", "raftkv health", null), REJOIN));
    all.start("n3");
    await all.vote("n3");

    await all.stop("n1");
    rmSync(all.folder("n1"), { recursive: true });
    cpSync(all.folder("copy"), all.folder("n1"), { recursive: true });
    all.start("n1");
    await all.run("n1", printed(await all.lastWords("n1"), REJOIN));
    all.start("n1");
    await all.vote("n1");
  });

  it("undo a recovery beside a witness, and bring both members back after the next", async () => {
    const all = await machines({ witness: "n3" });
    const oldId = await all.clusterId("n1");
    await recoverOn(all, "n2");
    await undo(all, "n2", oldId);
    await all.vote(...FOUNDERS);
    await recoverAndRejoin(all);
  });

  it("end a standby's drill, undo its failover, and bring the voters back after the next", async () => {
    const all = await machines();
    const oldId = await all.clusterId("n1");
    await all.run("n1", `raftkv member add n4 --peer ${all.peer("n4")} --learner ${PATIENTLY}`);
    all.start("n4");
    await all.write("n4", "standby");
    expect(await all.run("n4", "raftkv recover --config n4.yaml --drill", 2)).to.include("stops no member");
    await all.stop("n4");
    const drill = await all.run("n4", "raftkv recover --config n4.yaml --drill --yes");
    all.start("n4");
    const address = printed(drill, /serves only at (\S+):/);
    await until("the drill is ready", async () => (await fetch(`http://${address}/ready`)).ok);
    await all.run("n4", `raftkv kv put drilled 1 --endpoints ${address} ${PATIENTLY}`);
    await all.write("n1", "meanwhile");
    expect(await all.run("n4", returnOf(drill, "n4"), 75)).to.include("n4 is running");
    await all.stop("n4");
    all.start("n4", returnOf(drill, "n4"));
    await until("the standby is back", () => all.has("n4", "meanwhile"));
    expect(await all.has("n4", "drilled")).to.equal(false);

    await recoverOn(all, "n4");
    await undo(all, "n4", oldId);
    const text = await recoverOn(all, "n4");
    for (const name of FOUNDERS) all.start(name, returnOf(text, name));
    await all.vote(...FOUNDERS);
  });

  it("bring back members that still run the last release", async function () {
    skipFor(this, whyNoReleasedBuild(LAST_RELEASE));
    const { executable } = await releasedBuild(LAST_RELEASE);
    const all = await machines({ older: { n1: executable, n3: executable } });
    await recoverAndRejoin(all);
  });
});
