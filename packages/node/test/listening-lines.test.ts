import { createServer } from "node:http";
import { freePorts, parseHostPort } from "@raftkv/node";
import type { HostPort } from "@raftkv/node";
import { expect } from "chai";
import { pino } from "pino";
import { listen } from "../dist/net/listen.js";
import { reportListening } from "../dist/listening-lines.js";

function at(host: string, port: number): HostPort {
  const address = parseHostPort(`${host}:${port}`);
  if (address === null) throw new Error(`${host} is no host`);
  return address;
}

interface Hosts {
  readonly listen: string;
  readonly bound: string;
  readonly advertise?: string;
  /** The other member's host. */
  readonly other?: string;
}

/** Returns the lines that a node logs when both of its addresses use these hosts. */
function linesOf({ listen: given, bound, advertise = given, other = "10.0.0.2" }: Hosts): string[] {
  const lines: string[] = [];
  const logger = pino({}, { write: (line) => lines.push((JSON.parse(line) as { msg: string }).msg) });
  const options = {
    listenClient: at(given, 7401),
    listenPeer: at(given, 7501),
    advertiseClient: at(advertise, 7401),
    advertisePeer: at(advertise, 7501),
  };
  const members = [{ name: "n2", serverId: null, peer: `${other}:7502`, client: null, witness: false }];
  const record = { members, name: "n1", serverId: "1" };
  reportListening(options, { client: at(bound, 7401), peer: at(bound, 7501) }, record, logger);
  return lines;
}

describe("a node's log lines about its addresses", () => {
  it("use the address that listen() has bound, not the host name that was given", async () => {
    const [port = 0] = await freePorts(1);
    const server = createServer();
    const bound = await listen(server, { host: "localhost", port });
    await new Promise((resolve) => server.close(resolve));
    expect(bound.port).to.equal(port);
    expect(bound.host).to.be.oneOf(["127.0.0.1", "::1"]);
  });

  it("warn, with a remedy, if the node's host name resolves to loopback, as on Debian", () => {
    const warning = (kind: string, port: number): string =>
      `other machines cannot reach this node at db1:${port}: on this machine db1 is 127.0.1.1, a loopback address (see /etc/hosts). ` +
      `Give --listen-${kind} an address of the network, or 0.0.0.0:${port} with --advertise-${kind} db1:${port}`;
    expect(linesOf({ listen: "db1", bound: "127.0.1.1" })).to.deep.equal([
      "listening: clients at db1:7401 (bound to 127.0.1.1:7401), peers at db1:7501 (bound to 127.0.1.1:7501)",
      warning("client", 7401),
      warning("peer", 7501),
    ]);
  });

  for (const [hosts, cause] of [
    [{ listen: "db1.example", bound: "[::1]" }, "db1.example is ::1, a loopback address"],
    [{ listen: "127.0.0.1", bound: "127.0.0.1", advertise: "10.0.0.1" }, "--listen-peer is 127.0.0.1:7501"],
    [{ listen: "localhost", bound: "127.0.0.1" }, "n2 is at 10.0.0.2:7502"],
    [{ listen: "0.0.0.0", bound: "0.0.0.0", advertise: "127.0.0.1" }, "n2 is at 10.0.0.2:7502"],
  ] as const) {
    it(`warn of ${JSON.stringify(hosts)}`, () => {
      expect(linesOf(hosts).at(-1)).to.contain("other machines cannot reach").and.to.contain(cause);
    });
  }

  for (const hosts of [
    { listen: "db1", bound: "10.0.0.1" },
    { listen: "[::]", bound: "[::]", advertise: "db1" },
    { listen: "127.0.0.1", bound: "127.0.0.1", other: "127.0.0.1" },
    { listen: "n1.localhost", bound: "[::1]", other: "localhost" },
  ]) {
    it(`have no warning for ${JSON.stringify(hosts)}`, () => {
      expect(linesOf(hosts)).to.have.length(1);
    });
  }
});
