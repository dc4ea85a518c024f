import { expect } from "chai";
import {
  formatHostPort,
  isLoopback,
  isWildcard,
  parseHostNames,
  parseHostPort,
} from "../../dist/settings/host-port.js";

describe("host-port.ts", () => {
  it("parses and formats names, IPv4 and IPv6 with ports from 1 to 65535", () => {
    for (const [text, host, port] of [
      ["db.example:1", "db.example", 1],
      ["192.0.2.1:65535", "192.0.2.1", 65_535],
      ["[::1]:80", "::1", 80],
    ] as const) {
      expect(parseHostPort(text)).to.deep.equal({ host, port });
      expect(formatHostPort({ host, port })).to.equal(text);
    }
  });

  it("rejects anything else", () => {
    for (const text of [
      "db",
      "db:0",
      "[::1]:65536",
      "[db]:1",
      "::1:80",
      "300.1.1.1:1",
      "1.2:1",
      "-db:1",
      "raftkv.1:1",
    ])
      expect(parseHostPort(text), text).to.equal(null);
  });

  it("knows loopback and wildcard hosts (C9)", () => {
    const hosts = ["127.0.0.2", "::1", "LocalHost", "127.example", "192.0.2.1", "0.0.0.0", "::", "0"];
    expect(hosts.filter(isLoopback)).to.deep.equal(["127.0.0.2", "::1", "LocalHost"]);
    expect(hosts.filter(isWildcard)).to.deep.equal(["0.0.0.0", "::"]);
  });

  it("takes host names from a list of names and URLs, but no patterns", () => {
    expect(parseHostNames(" a:1, https://b.example/x,")).to.deep.equal(["a", "b.example"]);
    for (const text of ["a,*.example", "a,["]) expect(parseHostNames(text)).to.equal(null);
  });
});
