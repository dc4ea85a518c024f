// Follows "Recover from a lost majority" for nodes that run from the folders of `raftkv setup`, with TLS, users and a
// backup. Every command of a step is taken from the output of the step before it.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PATIENCE_MS, closeWithTest, directoryForEachTest, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";

const BIN = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));
const NAMES = ["n1", "n2", "n3"];

describe("raftkv recover (R37)", () => {
  const cwd = directoryForEachTest();
  const configOf = (name: string) => ["--config", join(cwd(), `raftkv-setup/nodes/${name}/raftkv.yaml`)];

  async function run(...args: string[]) {
    const env = { RAFTKV_CLIENT_DIR: join(cwd(), "raftkv-setup/clients/root") };
    const { code, err, out } = await raftkv(args, { cwd: cwd(), env });
    return { code, text: `${out.toString()}${err}` };
  }

  async function must(...args: string[]): Promise<string> {
    const { code, text } = await run(...patient(args));
    expect(code, text).to.equal(0);
    return text;
  }

  function keepRunning(args: readonly string[]) {
    const env = { ...process.env, RAFTKV_BACKUP_EVERY_MS: "50", RAFTKV_LOG_LEVEL: "silent" };
    const child = spawn(process.execPath, [BIN, ...args], {
      cwd: cwd(),
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    const ended = once(child, "exit");
    const running = { out: "", kill: async () => void (child.kill("SIGKILL"), await ended) };
    child.stdout.on("data", (piece: Buffer) => (running.out += piece.toString()));
    closeWithTest({ close: running.kill });
    return running;
  }

  const allVote = (): Promise<boolean> =>
    until(
      "three members vote",
      async () => (await run("member", "list")).text.match(/\bvoter\b/g)?.length === 3,
    );

  it("has three voters again after one look and one command on each machine, with the backup's newer writes", async () => {
    const ports = await freePorts(6);
    const backup = join(cwd(), "backup");
    mkdirSync(backup);
    await must(
      "setup",
      ...NAMES.map((name, at) => `${name}=127.0.0.1:${ports[at]}:${ports[at + 3]}`),
      "--backup-to",
      backup,
    );
    const [n1, n2, n3] = NAMES.map((name) => keepRunning(["node", "start", ...configOf(name)]));
    await allVote();
    await must("auth", "enable", "--create-root");
    await until("all have the users", async () => (await run("admin", "hash")).code === 0);
    expect((await run("recover", ...configOf("n2"))).text).to.include("CLUSTER_LIVES");

    await n2?.kill();
    // Without its certificate, n2 cannot shake hands with the members that run.
    const plain = join(cwd(), "raftkv-setup/nodes/n2/plain.yaml");
    writeFileSync(plain, readFileSync(configOf("n2")[1] ?? "", "utf8").replaceAll(/^peer-.*$/gm, ""));
    expect((await run("recover", "--config", plain, "--yes")).text).to.include("CLUSTER_LIVES");
    const { revision } = JSON.parse(await must("kv", "put", "orders/1", "paid", "--json")) as {
      revision: number;
    };
    await until("the backup has it", async () =>
      (await run("backup", "list", backup, "--json")).text.includes(`"revision":${revision}`),
    );
    await Promise.all([n1?.kill(), n3?.kill()]);
    // n1 has lost its disk, and n3 will turn up again with its old data.
    rmSync(join(cwd(), "raftkv-setup/nodes/n1/data"), { recursive: true });

    const look = await run("recover", ...configOf("n2"));
    expect(look.code).to.equal(2);
    expect(look.text).to.include("newest: the backup").and.to.include("NOT_CONFIRMED");
    const recovery = keepRunning(["recover", ...configOf("n2"), "--yes", "--start"]);
    const commands = await until("the commands are printed", () => {
      const lines = recovery.out.match(/recover .*--rejoin .*\n/g);
      return lines?.length === 2 && lines;
    });
    await until("n2 serves", async () => (await run("kv", "get", "orders/1")).text.includes("paid"));
    const returned = spawnSync(process.execPath, [BIN, "node", "start", ...configOf("n3")], {
      timeout: PATIENCE_MS,
    });
    expect(returned.status).to.equal(77);
    commands[1] = `${/`raftkv (recover --config.*?)`/.exec(returned.stderr.toString())?.[1]} --start`;
    for (const command of commands) keepRunning(command.trim().split(" "));
    await allVote();

    expect(await must("auth", "status")).to.match(/\bon\b|enabled/);
    expect(JSON.parse(await must("kv", "put", "next", "1", "--json")).revision).to.be.above(1e11);
    const data = join(cwd(), "raftkv-setup/nodes/n3/data");
    const aside = readdirSync(data).find((name) => name.startsWith("before-restore-")) ?? "";
    expect(await must("export", "--snapshot", join(data, aside), "orders/", "--prefix")).to.include("paid");
    // A folder that is a disk of its own keeps its part of the data.
    for (const part of ["wal", "groups"]) {
      renameSync(join(data, aside, part), join(data, part, aside));
      mkdirSync(join(data, aside, part));
      expect(await must("export", "--snapshot", join(data, aside), "orders/", "--prefix")).to.include("paid");
    }
    expect((await run("export", "--snapshot", data)).text).to.include("WAL_LOCKED");
  });
});
