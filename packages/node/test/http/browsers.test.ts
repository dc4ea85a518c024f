import { expect } from "chai";
import { guardAgainstPages, guardKeys } from "../../dist/http/browsers.js";

// These guards keep a foreign web page from reaching the node through a visitor's browser. `guardKeys` covers /kv, and
// `guardAgainstPages` the node's own endpoints. Both return a refusal, or null.

/** The headers of a browser's request under a Host that the node does not know, as in DNS rebinding. */
const FOREIGN_NAME = { host: "other.example", "sec-fetch-site": "none" };
const requestWith = (headers: object, encrypted = false) =>
  ({ headers: { host: "localhost", ...headers }, socket: { encrypted } }) as never;
const OPTIONS = {
  consoleHosts: [],
  advertiseClient: { host: "localhost" },
  listenClient: { host: "localhost" },
};

describe("the guards against web pages (C16)", () => {
  const codeAt = (
    path: string,
    headers: object,
    { consoleHosts = [] as string[], reportsDamage = false } = {},
  ) =>
    guardAgainstPages(
      requestWith(headers),
      { setHeader() {} } as never,
      new URL(path, "http://localhost"),
      { ...OPTIONS, consoleHosts } as never,
      reportsDamage,
    )?.code;

  it("guard each route as far as it is sensitive, costly or administrative", () => {
    // A sensitive route refuses an unknown Host, a costly one a cross-site request, and an admin route a foreign
    // Origin.
    for (const [path, isSensitive, isCostly, isAdmin] of [
      ["/v1/snapshot", true, true, true],
      ["/v1/admin/x", true, true, true],
      ["/v1/status?hash=true", true, true, false],
      ["/v1/clients", true, false, false],
      ["/v1/status", false, false, false],
      ["/health?hash=true", false, false, false],
    ] as const) {
      const refused = [FOREIGN_NAME, { "sec-fetch-site": "cross-site" }, { origin: "null" }].map(
        (headers) => codeAt(path, headers) !== undefined,
      );
      expect(refused, path).to.deep.equal([isSensitive, isCostly, isAdmin]);
      for (const site of ["none", "same-origin"])
        expect(codeAt(path, { "sec-fetch-site": site })).to.equal(undefined);
    }
  });

  it("check the Host on every route if there are credentials, damage or consoleHosts", () => {
    expect(codeAt("/health", { ...FOREIGN_NAME, authorization: "Basic" })).to.equal("UNKNOWN_HOST");
    expect(codeAt("/health", FOREIGN_NAME, { reportsDamage: true })).to.equal("UNKNOWN_HOST");
    expect(codeAt("/health", FOREIGN_NAME, { consoleHosts: ["own.example"] })).to.equal("UNKNOWN_HOST");
  });

  // Over plain HTTP, a browser sends Accept-Language and Accept-Encoding, but no Sec-Fetch header to a foreign name.
  // Deno differs only by having both its user agent and Brotli. Over TLS, a browser would send Sec-Fetch-Site.
  it("tell browsers from programs by the headers that a script cannot remove", () => {
    const isRefused = (headers: object, encrypted = false) =>
      guardKeys(
        requestWith(
          { host: "other.example", "accept-language": "en", "accept-encoding": "gzip", ...headers },
          encrypted,
        ),
        OPTIONS as never,
      ) !== null;
    const [deno, brotli] = [{ "user-agent": "Deno/2" }, { "accept-encoding": "br" }];
    for (const browser of [{}, deno, brotli, { host: "localhost", "user-agent": "Mozilla/5" }])
      expect(isRefused(browser), JSON.stringify(browser)).to.equal(true);
    for (const program of [
      { ...deno, ...brotli },
      { "sec-fetch-mode": "cors" },
      { "accept-language": undefined },
      { "accept-encoding": undefined },
      { host: "localhost" },
    ])
      expect(isRefused(program), JSON.stringify(program)).to.equal(false);
    expect([isRefused({}, true), isRefused({ origin: "null" }, true)]).to.deep.equal([false, true]);
  });
});
