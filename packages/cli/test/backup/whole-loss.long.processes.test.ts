import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { NO_S3_SERVER, installedS3Programs, startS3Server } from "@raftkv/kit/harness/s3-server";
import { freePorts } from "@raftkv/node";
import type { NodeStatus } from "@raftkv/node";
import { expect } from "chai";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";

const NAMES = ["n1", "n2", "n3"];
const ANN = { user: "ann", password: "ann's password" };
/** This much data makes a replay last long enough to be killed. */
const BALLAST_VALUES = 400;

describe("the loss of all three disks under load, with TLS, users and an S3 server", () => {
  it("ends in one cluster with its users, streams and jobs, although founders are killed while they restore (B9, B11)", async function () {
    if (installedS3Programs().length === 0) {
      console.log(`      skipped: ${NO_S3_SERVER}`);
      this.skip();
    }
    this.timeout(300_000);
    const server = await startS3Server();
    const cwd = temporaryDirectory({ disk: true });
    const ports = await freePorts(2 * NAMES.length);
    const key = randomBytes(32).toString("hex");
    writeFileSync(join(cwd, "test.key"), key);
    const env = {
      ...server.env,
      RAFTKV_BACKUP_TO: server.url,
      RAFTKV_BACKUP_KEY_FILE: join(cwd, "test.key"),
      RAFTKV_AUTO_RESTORE: "true",
    };
    const printed: string[] = [];
    const run = async (...args: string[]): Promise<string> => {
      const { code, err, out } = await raftkv(args, {
        cwd,
        env: { ...env, RAFTKV_CLIENT_DIR: "raftkv-setup/clients/root" },
      });
      printed.push(out.toString(), err);
      if (code !== 0) throw new Error(err);
      return out.toString();
    };
    const running = new Map<string, CommandProcess>();
    const started: CommandProcess[] = [];
    const folder = (name: string): string => join(cwd, "raftkv-setup/nodes", name);
    const start = (name: string, more = {}): CommandProcess => {
      const node = startCommand(["node", "start", "--config", join(folder(name), "raftkv.yaml")], cwd, {
        ...env,
        ...more,
      });
      running.set(name, node);
      started.push(node);
      return node;
    };
    const kill = async (...names: string[]): Promise<void> => {
      for (const name of names) running.get(name)?.child.kill("SIGKILL");
      for (const name of names) await running.get(name)?.ended();
    };
    closeWithTest({ close: () => kill(...NAMES).then(() => rmSync(cwd, { recursive: true })) });
    const pem = (name: string): Buffer => readFileSync(join(cwd, "raftkv-setup/clients/root", `${name}.pem`));
    const open = async (login = {}): Promise<Client> => {
      const endpoints = NAMES.map((_, at) => `https://127.0.0.1:${ports[2 * at]}`);
      const tls = { ca: pem("ca"), cert: pem("cert"), key: pem("key") };
      return closeWithTest(await connect({ endpoints, tls, timeoutMs: PATIENCE_MS, ...login }));
    };
    const shipped = async (): Promise<number> => {
      const rows = JSON.parse(await run("status", "--json")) as NodeStatus[];
      return Math.max(...rows.map(({ backup }) => backup?.revision ?? 0));
    };

    // Set up a cluster with a user, a stream and a job.
    await run("setup", ...NAMES.map((name, at) => `${name}=127.0.0.1:${ports[2 * at]}:${ports[2 * at + 1]}`));
    for (const name of NAMES) start(name);
    await run("auth", "enable", "--create-root", PATIENTLY);
    const root = await open();
    await root.auth.addUser(ANN.user, ANN.password);
    await root.auth.addRole("shop");
    await root.auth.allow("shop", "readwrite", { prefix: "orders/" });
    await root.auth.grant(ANN.user, "shop");
    await root.stream("events").append([{ body: "paid" }, { body: "sent" }]);
    await root.queue("mail").add({ to: "ann" });
    for (let at = 0; at < BALLAST_VALUES; at += 1) await root.put(`ballast/${at}`, randomBytes(100_000));

    // Write until the cluster is ahead of its backup. Then kill all nodes and delete their data.
    const ann = await open(ANN);
    const acknowledged: { readonly key: string; readonly revision: number; readonly atMs: number }[] = [];
    let token = 0;
    const write = async (writer: number): Promise<void> => {
      for (let count = 0; ; count += 1) {
        const name = `orders/${writer}/${count}`;
        acknowledged.push({
          key: name,
          revision: (await ann.put(name, "v")).revision,
          atMs: performance.now(),
        });
        if (writer === 0) token = await root.withLock("job", (lock) => lock.token);
      }
    };
    const load = Promise.allSettled([0, 1, 2, 3].map(write));
    const begun = await until("the load has begun", () => acknowledged.at(0)?.revision ?? null);
    const promised = await until("the backup has a part of the load", async () => {
      const revision = await shipped();
      return revision > begun ? revision : null;
    });
    await until(
      "the cluster is well ahead of that",
      () => (acknowledged.at(-1)?.revision ?? 0) > promised + 500,
    );
    await kill(...NAMES);
    await Promise.all([ann.close(), root.close(), load]);
    for (const name of NAMES) rmSync(join(folder(name), "data"), { recursive: true });
    // One machine is lost whole, so it does not remember its cluster either.
    rmSync(join(folder("n3"), "state/cluster.json"));

    // The nodes restore themselves. Each is killed at another stage of its restore, and started again.
    const soon = { RAFTKV_BACKUP_EVERY_MS: "200" };
    const killedAt = { n1: /: 0% replayed/, n2: /[5-9]0% replayed/, n3: /revisions go on at/ };
    await Promise.all(
      Object.entries(killedAt).map(async ([name, moment]) => {
        await start(name, soon).printed(moment);
        await kill(name);
        await start(name, soon).printed(/has formed/);
      }),
    );

    // The logs must name only two cluster ids: the lost cluster's and the new one's.
    const formed = started.flatMap(
      (node) => node.output().match(/(?<="clusterId":")\w+(?=.*has formed)/g) ?? [],
    );
    expect(new Set(formed).size).to.equal(2);
    // Only the last writes may be lost, and none that the backup was known to have.
    const [newRoot, newAnn] = [await open(), await open(ANN)];
    const kept = new Set<string>();
    for await (const { key: name } of newAnn.range({ prefix: "orders/" })) kept.add(name);
    const lost = acknowledged.filter((one) => !kept.has(one.key));
    const lastKept = Math.max(
      ...acknowledged.filter((one) => kept.has(one.key)).map(({ revision }) => revision),
    );
    expect(lost.filter(({ revision }) => revision <= Math.max(promised, lastKept))).to.deep.equal([]);
    const lostMs = (lost.at(-1)?.atMs ?? 0) - (lost[0]?.atMs ?? 0);
    console.log(
      `      lost ${lost.length} of ${acknowledged.length} writes, those of the last ${Math.round(lostMs)} ms`,
    );
    expect(await newAnn.get("ballast/0").catch((error: { code: string }) => error.code)).to.equal(
      "PERMISSION_DENIED",
    );
    expect(await newRoot.count({ prefix: "ballast/" })).to.equal(BALLAST_VALUES);
    expect(await newRoot.stream("events").info()).to.include({ first: 0, next: 2 });
    const jobs: unknown[] = [];
    const worker = newRoot.queue("mail").work(({ data }) => void jobs.push(data));
    await until("the job has run", () => jobs.length > 0);
    await worker.close();
    expect(jobs).to.deep.equal([{ to: "ann" }]);
    // A lock's token is a revision. A restore skips at least 1e10 revisions, up to a multiple of 1e11 (B9).
    expect(await newRoot.withLock("another job", (lock) => lock.token)).to.be.above(token + 1e10);

    await until("the new cluster has a backup of its own", async () => (await shipped()) > 1e11);
    expect(await run("backup", "verify", server.url, "--all")).to.contain(`${formed.at(-1)} is intact`);
    const said = [...printed, ...started.map((node) => node.output())].join();
    for (const secret of [key, server.env["AWS_SECRET_ACCESS_KEY"], ANN.password])
      expect(said).not.to.contain(secret);
  });
});
