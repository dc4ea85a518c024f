import { expect } from "chai";
import { isOwnHost } from "../../dist/net/own-host.js";

// `isOwnHost` checks a request's Host header against the node's configured names, to prevent DNS rebinding.
describe("isOwnHost", () => {
  const options = {
    advertiseClient: { host: "advertised" },
    listenClient: { host: "bound" },
    listenMetrics: { host: "metrics" },
    consoleHosts: ["Console."],
  };
  const isOwn = (host: string) => isOwnHost({ headers: { host }, socket: {} } as never, options as never);

  it("accepts IP addresses and the node's names, in any spelling", () => {
    for (const host of ["127.0.0.1:1", "[::1]", "localhost.", "ADVERTISED", "bound:1", "metrics", "console"])
      expect(isOwn(host), host).to.equal(true);
  });

  it("refuses other names and malformed hosts", () => {
    for (const host of ["", "[", "other", "localhost.example"]) expect(isOwn(host), host).to.equal(false);
  });
});
