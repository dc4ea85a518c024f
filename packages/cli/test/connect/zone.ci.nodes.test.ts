import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { networkInterfaces } from "node:os";
import { closeWithTest, skipFor } from "@raftkv/kit";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

describe("an endpoint with the zone of an IPv6 address", () => {
  const { must, node } = commandsOnOneNode();

  it("is reached by the client and over HTTP", async function () {
    const [zone] =
      Object.entries(networkInterfaces()).find(([, all]) => all?.some((one) => one.address === "::1")) ?? [];
    if (zone === undefined) skipFor(this, "there is no IPv6");
    const proxy = createServer((socket) => {
      const onward = connect(Number(node.endpoint.split(":")[1]), "127.0.0.1");
      for (const one of [socket, onward]) one.on("error", () => undefined);
      socket.pipe(onward).pipe(socket);
    }).listen(0, "::1");
    closeWithTest({ close: () => void proxy.close() });
    await once(proxy, "listening");
    const endpoints = `--endpoints [::1%${zone}]:${(proxy.address() as AddressInfo).port}`;
    await must(`kv put k v ${endpoints}`);
    await must(`snapshot save saved ${endpoints}`);
    expect(await must("kv get k")).to.match(/^v/);
  });
});
