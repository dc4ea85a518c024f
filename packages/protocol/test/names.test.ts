import { Socket } from "node:dgram";
import dns from "node:dns";
import { isIP } from "node:net";
import { expect } from "chai";
import { systemLookup } from "../dist/names/system-lookup.js";

const [NO_ROUTE, ALSO_NO_ROUTE] = ["2001:db8::1", "2001:db8::2"];

/** Answers as the kernel of a machine without a route for IPv6 does. */
function connect(_port: number, address: string, done: (error?: Error) => void): void {
  done(isIP(address) === 6 ? Object.assign(new Error("no route"), { code: "ENETUNREACH" }) : undefined);
}

describe("the lookup of a name with several addresses (C25)", () => {
  const { lookup } = dns;
  const real = Object.getOwnPropertyDescriptors(Socket.prototype).connect;
  beforeEach(() => void Object.assign(Socket.prototype, { connect }));
  afterEach(() => {
    dns.lookup = lookup;
    Object.defineProperty(Socket.prototype, "connect", real);
  });

  async function found(...addresses: string[]): Promise<string[]> {
    const answer = addresses.map((address) => ({ address, family: isIP(address) }));
    Object.assign(dns, {
      lookup: (_host: string, _options: object, done: (error: null, all: object) => void) =>
        done(null, answer),
    });
    return (await systemLookup("db1.test", false)).map(({ address }) => address);
  }

  it("leaves out those without a route, so that the last attempt to connect is a real one", async () => {
    expect(await found("127.0.0.1", NO_ROUTE)).to.deep.equal(["127.0.0.1"]);
    expect(await found(NO_ROUTE, "127.0.0.1", ALSO_NO_ROUTE)).to.deep.equal(["127.0.0.1"]);
  });

  it("keeps them all if none has a route, so that the error names them", async () => {
    expect(await found(NO_ROUTE, ALSO_NO_ROUTE)).to.deep.equal([NO_ROUTE, ALSO_NO_ROUTE]);
  });
});
