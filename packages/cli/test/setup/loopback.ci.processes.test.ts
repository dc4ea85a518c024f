import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";

describe("a cluster from raftkv setup, on loopback", () => {
  const nodes: CommandProcess[] = [];
  const env: Record<string, string> = {};
  let cwd: string;
  let ports: readonly number[];
  const place = (at: number): string => `127.0.0.1:${ports[2 * at]}:${ports[2 * at + 1]}`;
  const client = (user: string) => ({ RAFTKV_CLIENT_DIR: `raftkv-setup/clients/${user}` });
  const attempt = (line: string, more = {}) =>
    raftkv([...line.split(" "), PATIENTLY], { cwd, env: { ...env, ...more } });

  async function run(line: string, more = {}): Promise<string> {
    const { code, err, out } = await attempt(line, more);
    expect(code, err).to.equal(0);
    return out.toString();
  }

  /** Runs `raftkv setup` from the bundle, and returns the commands that it prints. */
  async function setup(words: string): Promise<readonly string[]> {
    const command = startCommand(["setup", ...words.split(" ")], cwd);
    expect(await command.ended(), command.output()).to.equal(0);
    return command.output().match(/(?<=^ {2}).+/gm) ?? [];
  }

  /** Runs printed commands as a shell would, including `export` and a trailing `&`. */
  async function follow(lines: readonly string[]): Promise<void> {
    for (const line of lines) {
      const [, name, value = ""] = /^export (\w+)=(.*)/.exec(line) ?? [];
      const words = line.replace(/^.*?raftkv /, "").replace(/ &$/, "");
      if (name !== undefined) env[name] = value;
      else if (!line.endsWith("&")) await run(words);
      else nodes.push(startCommand(words.split(" "), cwd, { RAFTKV_CERT_CHECK_MS: "250" }));
    }
    await Promise.all(nodes.map((node) => node.printed(/listening/)));
  }

  before(async () => {
    cwd = temporaryDirectory();
    ports = await freePorts(8);
    const next = await setup(`n1=${place(0)} n2=${place(1)} n3=${place(2)}`);
    expect(next).to.have.length(4);
    await follow(next);
    await setup("client billing");
  });

  after(async () => {
    for (const { child } of nodes) child.kill("SIGKILL");
    await Promise.all(nodes.map((node) => node.ended()));
    rmSync(cwd, { recursive: true });
  });

  it("admits root from the start, and other certificates only as their own users (A12)", async () => {
    await run("kv put greeting hello");
    for (const line of [
      "kv get greeting",
      "kv del greeting",
      "snapshot save saved",
      "auth enable --create-root",
    ])
      expect((await attempt(line, client("billing"))).err, line).to.contain("UNAUTHENTICATED");
    const mayFound = () =>
      !readFileSync(join(cwd, "raftkv-setup/nodes/n2/raftkv.yaml"), "utf8").includes("join: true");
    expect(mayFound()).to.equal(true);
    await until("health passes", async () => (await attempt("health")).code === 0);
    expect(mayFound()).to.equal(false);
    expect((await attempt("health")).err).to.equal("");
    // Scripts from the guides of earlier releases have this step.
    expect(await run("auth enable --create-root")).to.equal("authentication is on\n");
    await follow(await setup("client app"));
    expect(await run("auth whoami", client("app"))).to.equal("app\n");
    expect((await attempt("kv get greeting", client("app"))).err).to.contain("PERMISSION_DENIED");
  });

  it("serves etcdctl, which verifies the certificates with Go's library", async function () {
    if (spawnSync("etcdctl", ["version"]).error !== undefined) this.skip();
    const folder = join(cwd, "raftkv-setup/clients/root");
    const endpoints = readFileSync(join(folder, "endpoints"), "utf8").trim();
    const line = `--endpoints ${endpoints} --cacert ca.pem --cert cert.pem --key key.pem --dial-timeout 30s put from go`;
    const { stderr, stdout } = spawnSync("etcdctl", line.split(" "), { cwd: folder, encoding: "utf8" });
    expect(stdout, stderr).to.equal("OK\n");
    expect(await run("kv get from")).to.equal("go");
  });

  it("loads renewed certificates while it runs, and accepts a new member with them", async () => {
    expect(await setup("renew --valid-for 30d")).to.deep.equal([]);
    const { validTo } = new X509Certificate(readFileSync(join(cwd, "raftkv-setup/nodes/n1/cert.pem")));
    await nodes[0]?.printed(new RegExp(`for members is renewed, and valid until ${validTo}`));
    await follow(await setup(`member n4=${place(3)}`));
    await until("n4 votes", async () => /^n4 +voter/m.test(await run("member list")));
  });
});
