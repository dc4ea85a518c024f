import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { etcdApi } from "@raftkv/etcd";
import { temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { latestLogin } from "../../dist/connect/login.js";
import { PATIENTLY } from "../support/captured.js";
import { Command, Program, RAFTKV } from "./running.js";

describe("a password file that is renewed while commands run", () => {
  let root: Client;
  let endpoint = "";
  let file = "";

  before(async () => {
    const cluster = await startCluster({
      nodes: 1,
      settings: { passwordCost: 10, statusAccess: "login" },
      parts: { protocols: [etcdApi] },
    });
    endpoint = cluster.endpoint("n1");
    file = join(temporaryDirectory(), "password");
    const { auth } = await cluster.connect();
    for (const user of ["root", "job"]) {
      await auth.addUser(user, "first");
      await auth.grant(user, "root");
    }
    await auth.enable();
    root = await cluster.connect({ user: "root", password: "first" });
  });
  beforeEach(async () => {
    await root.auth.setPassword("job", "first");
    writeFileSync(file, "first\n");
  });

  const env = (): Record<string, string> => ({
    RAFTKV_ENDPOINTS: endpoint,
    RAFTKV_USER: "job",
    RAFTKV_PASSWORD_FILE: file,
  });

  it("is read again, whether the file or the cluster has the new password first", async () => {
    await root.put("key", "one");
    const watch = new Command(`kv watch key --from-revision 1 --count 3 ${PATIENTLY}`, env());
    const read = new Command(`stream read log --follow --limit 3 ${PATIENTLY}`, env());
    await root.stream("log").create();
    const append = new Command(`stream append log ${PATIENTLY}`, env());
    const pass = async (text: string): Promise<void> => {
      append.input.write(`${text}\n`);
      if (text !== "one") await root.put("key", text);
    };
    const arrived = (text: RegExp): Promise<unknown> =>
      Promise.all([watch.printed(text), read.printed(text)]);
    await pass("one");
    await arrived(/one/);

    writeFileSync(file, "second\r\n");
    await root.auth.setPassword("job", "second");
    await pass("two");
    await arrived(/two/);

    await root.auth.setPassword("job", "third");
    await pass("three");
    for (const command of [watch, read, append])
      await command.printed(/the password of job is refused; waiting/);
    writeFileSync(file, "third");
    await arrived(/three/);
    append.input.end();
    for (const command of [watch, read, append]) expect(await command.ended(), command.said).to.equal(0);
  });

  it("is read again by top, and by an import that follows etcd", async () => {
    const source = await startCluster({ nodes: 1, parts: { protocols: [etcdApi] } });
    const etcd = await source.connect();
    const start = (line: string): Program => new Program([...RAFTKV, ...line.split(" "), PATIENTLY], env());
    const top = start("top --json --interval 100ms");
    const follower = start(`import --from-etcd ${source.endpoint("n1")} --from-prefix app/ --follow`);
    await Promise.all([top.printed(/^\{/), follower.printed(/following/)]);
    await root.auth.setPassword("job", "second");
    for (const program of [top, follower]) await program.printed(/is refused; waiting/);
    writeFileSync(file, "second\n");
    await etcd.put("app/new", "x");
    await until("the key arrives", () => root.get("app/new"));
    await top.printed(/waiting.*\n\{/);
    follower.child.kill("SIGINT");
    expect(await follower.ended(), follower.said).to.equal(0);
  });

  it("is waited for if it is missing when the password is refused", async () => {
    const append = new Command(`stream append replaced ${PATIENTLY}`, env());
    append.input.write("one\n");
    await until("the first line is there", () => root.stream("replaced").info());
    rmSync(file);
    await root.auth.setPassword("job", "second");
    append.input.end("two\n");
    await append.printed(/is refused; waiting/);
    writeFileSync(file, "second\n");
    expect(await append.ended(), append.said).to.equal(0);
  });

  it("does not wait with a password that has never worked", async () => {
    writeFileSync(file, "wrong\n");
    const watch = new Command(`kv watch key ${PATIENTLY}`, env());
    expect(await watch.ended()).to.equal(5);
    expect(watch.said).to.match(/^error: .*\(LOGIN_FAILED\)\n$/);
  });

  it("keeps the last password while the file is empty or gone", async () => {
    const [argv, { stdin: input, stdout: out }] = [{}, process];
    const password = async (): Promise<unknown> =>
      (await latestLogin(argv, { env: env(), cwd: "/", input, out, err: out, commandName: null }))?.password;
    expect(await password()).to.equal("first");
    writeFileSync(file, "second");
    expect(await password()).to.equal("second");
    writeFileSync(file, "");
    expect(await password()).to.equal("second");
    rmSync(file);
    expect(await password()).to.equal("second");
  });
});
