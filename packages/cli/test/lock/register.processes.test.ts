import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { processRow } from "@raftkv/launcher";
import { commandsOnOneNode } from "../support/one-node-commands.js";
import { startCommand } from "../support/process.js";

describe("raftkv register (C24)", () => {
  let client: Client;
  // This hook comes first, so that the client closes before the node stops.
  after(() => client.close());
  const { cwd, env, node, run } = commandsOnOneNode();
  before(async () => {
    client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
  });

  const start = (...args: readonly string[]) => startCommand(["register", ...args], cwd(), env());
  const becomes = (key: string, value: string | undefined) =>
    until(`${key} is ${value}`, async () => (await client.get(key))?.text() === value);

  it("withdraws the key when its command ends, and exits with that command's code", async () => {
    const options = { env: { ...env(), PATH: process.env["PATH"] ?? "" } };
    expect(await run(["register", "a", "1", "--", "sh", "-c", "exit 7"], options)).to.include({ code: 7 });
    expect(await run(["register", "a", "1", "--", "./no-such-program"], options)).to.include({ code: 127 });
    expect((await client.history("a")).entries).to.have.length(4);
    expect([await client.get("a"), await client.leases()]).to.deep.equal([null, []]);
  });

  it("refuses a --check that is no URL, before it runs anything", async () => {
    for (const check of ["/health", "ftp://host/", "tcp://host", ""]) {
      const { code, err } = await run(["register", "a", "1", "--check", check, "--", "./no-such-program"]);
      expect([code, /--check is/.test(err)], check).to.deep.equal([2, true]);
    }
  });

  it("withdraws the key at SIGTERM, while its command is still ending @long", async () => {
    const script =
      "trap 'echo ending; until [ -e go ]; do sleep 0.05; done; exit 3' TERM; trap 'echo rotated' USR1; echo up; while :; do sleep 0.05; done";
    const registrar = start("b", "2", "--ttl", "1h", "--grace", "1h", "--", "sh", "-c", script);
    await registrar.printed(/^up/m);
    expect((await client.get("b"))?.text()).to.equal("2");
    registrar.child.kill("SIGUSR1");
    await registrar.printed(/rotated/);
    registrar.child.kill("SIGTERM");
    await registrar.printed(/ending/);
    await becomes("b", undefined);
    writeFileSync(`${cwd()}/go`, "");
    expect(await registrar.ended()).to.equal(3);
  });

  it("takes its command with it when it is killed @ci", async () => {
    const registrar = start("c", "3", "--ttl", "1s", "--", "sh", "-c", "echo pid $$; exec sleep 600");
    await registrar.printed(/pid \d+\n/);
    const pid = Number(/pid (\d+)/.exec(registrar.output())?.[1]);
    registrar.child.kill("SIGKILL");
    await until("the command is gone", () => (processRow(pid)?.state ?? "ended") === "ended");
    await becomes("c", undefined);
  });

  it("has the key only while --check passes, and without a command until Ctrl-C @ci", async () => {
    let status = 503;
    const server = createServer((_request, response) => response.writeHead(status).end()).listen(
      0,
      "127.0.0.1",
    );
    await once(server, "listening");
    const registrar = start(
      "d",
      "4",
      "--ttl",
      "3s",
      "--check",
      `127.0.0.1:${(server.address() as AddressInfo).port}/up`,
    );
    try {
      await registrar.printed(/answers 503/);
      expect(await client.get("d")).to.equal(null);
      for (const [answer, value] of [
        [200, "4"],
        [500, undefined],
        [204, "4"],
      ] as const) {
        status = answer;
        await becomes("d", value);
      }
    } finally {
      registrar.child.kill("SIGINT");
      await registrar.ended();
      server.close();
    }
    expect([registrar.child.signalCode, await client.get("d")]).to.deep.equal(["SIGINT", null]);
  });
});
