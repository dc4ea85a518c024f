// The tests run in order on one cluster, each starting from the state that the previous one left.
import { cpSync, existsSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";

const NAMES = ["n1", "n2", "n3", "n4", "n5"];
/** The members that remain after the first test. */
const LAST = ["n1", "n4", "n5"];

describe("the life of a cluster from raftkv setup, in which no file is edited by hand (R33)", function () {
  this.timeout(300_000);
  const running = new Map<string, CommandProcess>();
  const started: CommandProcess[] = [];
  const written: string[] = [];
  let cwd: string;
  let ports: readonly number[];
  const address = (name: string, side: 0 | 1): string => `127.0.0.1:${ports[2 * NAMES.indexOf(name) + side]}`;
  const place = (name: string): string => `${name}=${address(name, 0)}:${address(name, 1).split(":")[1]}`;
  /** Each machine has a copy of its folder, which the commands on the operator's machine cannot change. */
  const settings = (name: string): string => join(cwd, name, "raftkv.yaml");
  const attempt = (line: string) =>
    raftkv(line.split(" "), { cwd, env: { RAFTKV_CLIENT_DIR: "raftkv-setup/clients/root" } });

  async function run(line: string): Promise<string> {
    const { code, err, out } = await attempt(
      /^(?:setup [^r]|snapshot restore)/.test(line) ? line : `${line} ${PATIENTLY}`,
    );
    expect(code, err).to.equal(0);
    return out.toString();
  }

  async function start(name: string): Promise<CommandProcess> {
    const node = startCommand(["node", "start", "--config", settings(name)], cwd, {
      RAFTKV_REPLACE_AFTER_MS: "1s",
      RAFTKV_ELECTION_TIMEOUT_MS: "1500",
    });
    running.set(name, node);
    started.push(node);
    await node.printed(/listening/);
    return node;
  }

  async function kill(name: string): Promise<void> {
    running.get(name)?.child.kill("SIGKILL");
    await running.get(name)?.ended();
  }

  function install(name: string): void {
    rmSync(join(cwd, name), { recursive: true, force: true });
    cpSync(join(cwd, "raftkv-setup/nodes", name), join(cwd, name), { recursive: true });
  }

  /** Counts the cluster ids that any node has logged. A node logs the id before it can acknowledge writes. */
  const clusters = (): number =>
    new Set(started.flatMap((node) => node.output().match(/(?<="clusterId":")\w+(?=.*has formed)/g) ?? []))
      .size;

  async function expectServing(names: readonly string[]): Promise<void> {
    await until(`${names.join()} vote`, async () => {
      const { code, out } = await attempt("status --json");
      const voters = (await run("member list")).match(/^\w+(?= +voter)/gm) ?? [];
      const rows = code === 0 ? (JSON.parse(out.toString()) as { leader: string | null }[]) : [];
      return (
        rows.filter(({ leader }) => leader !== null).length === names.length &&
        voters.sort().join() === names.join()
      );
    });
    written.push(`key/${written.length}`);
    await run(`kv put ${written.at(-1)} v`);
    for (const key of written) expect(await run(`kv get ${key}`), key).to.equal("v");
  }

  async function add(name: string): Promise<void> {
    await run(`setup member ${place(name)}`);
    await run(`member add ${name} --peer ${address(name, 1)}`);
    install(name);
    await start(name);
    await until(`${name} votes`, async () =>
      new RegExp(`^${name} +voter`, "m").test(await run("member list")),
    );
  }

  before(async () => {
    cwd = temporaryDirectory();
    ports = await freePorts(2 * NAMES.length);
    await run(`setup ${place("n1")}`);
    install("n1");
    await start("n1");
    await run("auth enable --create-root");
    await run("setup client app");
  });

  after(async () => {
    for (const name of NAMES) await kill(name);
    rmSync(cwd, { recursive: true });
  });

  it("grows from one member to three and five, and shrinks to three", async () => {
    for (const name of ["n2", "n3"]) await add(name);
    await expectServing(["n1", "n2", "n3"]);
    for (const name of ["n4", "n5"]) await add(name);
    await expectServing(NAMES);
    for (const name of ["n2", "n3"]) await run(`member remove ${name}`);
    await expectServing(LAST);
    const endpoints = LAST.map((name) => `https://${address(name, 0)}`).join();
    expect(readFileSync(join(cwd, "raftkv-setup/clients/app/endpoints"), "utf8")).to.equal(`${endpoints}\n`);
    expect(await run("setup refresh")).to.contain("is up to date");
  });

  it("replaces each member that loses its disk", async () => {
    for (const name of LAST) {
      await kill(name);
      rmSync(join(cwd, name, "data"), { recursive: true });
      await (await start(name)).printed(/has formed/);
      await expectServing(LAST);
    }
    expect(clusters()).to.equal(1);
  });

  it("waits after the loss of all disks, and is restored with rising tokens and new lease ids", async () => {
    const numbers = async () => ({
      lease: (JSON.parse(await run("lease grant 10m --json")) as { lease: number }).lease,
      revision: (JSON.parse(await run("kv put token v --json")) as { revision: number }).revision,
    });
    await run("snapshot save backup.snap");
    const old = await numbers();
    for (const name of LAST) await kill(name);
    // n1 keeps the settings of its founding, which list only itself. n4 loses its whole machine.
    for (const name of LAST) rmSync(join(cwd, name, "data"), { recursive: true });
    install("n4");
    for (const name of LAST) await (await start(name)).printed(/restore a backup|snapshot restore/);
    const early = await attempt(`snapshot restore backup.snap --config ${settings("n1")}`);
    expect(early.err).to.contain("n1 is running");
    expect((await attempt("kv put second cluster --timeout 4s")).code).to.not.equal(0);
    expect(clusters()).to.equal(1);

    for (const name of LAST) await kill(name);
    for (const name of LAST) await run(`snapshot restore backup.snap --control --config ${settings(name)}`);
    for (const name of LAST) await start(name);
    await expectServing(LAST);
    expect(clusters()).to.equal(2);
    expect(await run("auth status")).to.contain("authentication is on");
    const fresh = await numbers();
    expect(fresh.revision).to.be.above(old.revision + 1e10);
    expect(fresh.lease).to.be.above(old.lease + 1e10);
    expect(await run("kv get key/0 --revision " + (old.revision - 1))).to.equal("v");
    await run(`admin compact ${fresh.revision}`);
    expect(readdirSync(join(cwd, "n1/data")).filter((name) => /restor/.test(name))).to.deep.equal([]);
  });

  it("reports a member that was restored alone, keeps its old data, and lets it rejoin empty", async () => {
    await kill("n5");
    const { err } = await attempt(`snapshot restore backup.snap --config ${settings("n5")}`);
    const [, aside = ""] = /is kept in (.+)/.exec(err) ?? [];
    expect(existsSync(join(aside, "groups/1/checkpoint")), err).to.equal(true);
    await (await start("n5")).printed(/restored from a backup, but n[14] runs in cluster/);
    await kill("n5");
    rmSync(join(cwd, "n5/data"), { recursive: true });
    await (await start("n5")).printed(/has formed/);
    await add("n2");
    await expectServing(["n1", "n2", "n4", "n5"]);
    expect(clusters()).to.equal(2);
  });
});
