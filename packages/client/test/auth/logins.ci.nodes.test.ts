import { inspect } from "node:util";
import { connect, put } from "@raftkv/client";
import type { Client, ConnectOptions, RaftKvError } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, codeOf } from "@raftkv/kit";
import { realCluster } from "../support/real-cluster.js";

describe("a client with a login", () => {
  const real = realCluster();
  const clients: Client[] = [];
  let root: Client;

  async function as(user: string, password: NonNullable<ConnectOptions["password"]>): Promise<Client> {
    const client = await connect({
      endpoints: real.cluster.endpoints,
      user,
      password,
      timeoutMs: PATIENCE_MS,
    });
    clients.push(client);
    return client;
  }

  /** The user may read and write the keys that begin with its name and a slash. */
  async function addUser(name: string, password: string): Promise<void> {
    await root.auth.addRole(name);
    await root.namespace(`${name}/`).auth.allow(name, "readwrite", { prefix: "" });
    await root.auth.addUser(name, password);
    await root.auth.grant(name, name);
  }

  before(async () => {
    root = await as("root", "of root");
    await root.auth.addUser("root", "of root");
    await root.auth.grant("root", "root");
  });
  beforeEach(() => root.auth.enable());
  afterEach(() => Promise.all(clients.splice(1).map((client) => client.close())));
  after(() => root.close());

  it("loses no request and no event when authentication is turned on, and its batches keep their order (F3, F6)", async () => {
    await root.auth.disable();
    const early = (await as("early", "secret")).namespace("early/");
    const { revision } = await early.put("0", "");
    const events = early.watch({ prefix: "" }, { fromRevision: revision })[Symbol.asyncIterator]();
    expect((await events.next()).value).to.include({ revision });
    await addUser("early", "secret");
    await root.auth.enable();
    const appender = early.appender();
    await Promise.all(["1", "2", "3"].map((key) => appender.append([put(key, "")])));
    await appender.close();
    const { entries } = await early.getRange({ prefix: "" });
    expect(entries.map(({ modRevision }) => modRevision - revision)).to.deep.equal([0, 1, 2, 3]);
    for (const later of [1, 2, 3])
      expect((await events.next()).value).to.include({ revision: revision + later });
    await (await early.lease({ ttlSeconds: 600 })).revoke();
    await early.stream("log").append([{ body: "a" }]);
    expect(await codeOf(real.client.get("early/0"))).to.equal("UNAUTHENTICATED");
  });

  it("gets a changed password from its password function, while a client with a fixed password fails", async () => {
    let password = "first";
    await addUser("changing", password);
    const [asking, fixed] = [await as("changing", async () => password), await as("changing", password)];
    await root.auth.setPassword("changing", (password = "second"));
    await asking.put("changing/a", "");
    expect(await codeOf(fixed.put("changing/a", ""))).to.equal("LOGIN_FAILED");
  });

  it("logs in again for whoami, if its connection has no login", async () => {
    await root.auth.disable();
    const client = await as("forgotten", "secret");
    await addUser("forgotten", "secret");
    await root.auth.enable();
    expect(await client.auth.whoami()).to.equal("forgotten");
  });

  it("is denied keys outside its role, and its watch ends when the permission is withdrawn", async () => {
    await addUser("narrow", "secret");
    const client = await as("narrow", "secret");
    expect(await codeOf(client.put("other", ""))).to.equal("PERMISSION_DENIED");
    const { revision } = await client.put("narrow/a", "");
    const events = client.watch("narrow/a", { fromRevision: revision })[Symbol.asyncIterator]();
    await events.next();
    expect(await client.auth.user("narrow")).to.deep.equal({
      name: "narrow",
      roles: ["narrow"],
      hasPassword: true,
    });
    await root.auth.deny("narrow", { prefix: "narrow/" });
    expect(await codeOf(events.next())).to.equal("PERMISSION_DENIED");
  });

  it("shows the password in no error and no inspection", async () => {
    const broken = (): string => {
      throw new Error("the vault is down");
    };
    const failureOf = (...login: Parameters<typeof as>): Promise<unknown> =>
      as(...login).catch((error: unknown) => error);
    const failures = await Promise.all([
      failureOf("root", "hunter2"),
      failureOf("nobody", "hunter2"),
      failureOf("root", broken),
      failureOf("root", "hunter2".repeat(200)),
      failureOf("", "hunter2"),
    ]);
    const codes = ["LOGIN_FAILED", "LOGIN_FAILED", "LOGIN_FAILED", "INVALID_ARGUMENT", "INVALID_ARGUMENT"];
    expect(failures.map((error) => (error as RaftKvError).code)).to.deep.equal(codes);
    const shown =
      inspect([failures, root], { depth: null, showHidden: true }) + JSON.stringify([failures, root]);
    expect(shown)
      .to.contain("the vault is down")
      .and.not.match(/hunter2|of root/);
  });
});
