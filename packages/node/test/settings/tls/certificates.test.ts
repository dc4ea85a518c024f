import { X509Certificate } from "node:crypto";
import fs, {
  appendFileSync,
  copyFileSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mock } from "node:test";
import { parseNodeOptions } from "@raftkv/node";
import type { RawNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { pemFile, until } from "@raftkv/kit";
import { LiveCertificates } from "../../../dist/net/tls/live-certificates.js";
import { CLIENT_MUTUAL_TLS, CLIENT_TLS } from "../../support/certificates.js";
import { issue, issueWith, keyPemOf } from "@raftkv/kit/harness/certificates";
import type { Issued } from "@raftkv/kit/harness/certificates";
import { loggerInto } from "../../support/plain-parts.js";

const CHECK_MS = 1_000;
const EXPIRED_MS = Date.UTC(2021, 0, 1);
const VALID_MS = Date.UTC(2120, 0, 1);

describe("LiveCertificates", () => {
  let folder = "";
  const logged: string[] = [];
  let nowMs = 0;
  const logger = loggerInto(logged);
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "raftkv-certificates-"));
    logged.length = 0;
    nowMs = 0;
  });
  afterEach(() => {
    mock.restoreAll();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Replaces the certificate or key file with a fixture by an atomic rename, as renewal tools do. */
  function install(name: "cert" | "key" | "ca", from: string): void {
    copyFileSync(pemFile(from), join(folder, "new"));
    renameSync(join(folder, "new"), join(folder, name));
  }

  function open(from: string, more: RawNodeOptions = {}): LiveCertificates {
    install("cert", from);
    install("key", `${from}-key`);
    const options = parseNodeOptions(
      {
        name: "n1",
        dataDir: folder,
        listenClient: "127.0.0.1:7401",
        listenPeer: "127.0.0.1:7501",
        certFile: join(folder, "cert"),
        keyFile: join(folder, "key"),
        certCheckMs: CHECK_MS,
        ...more,
      },
      {},
    );
    const live = LiveCertificates.ofClientAddress(options, logger);
    if (live === null) throw new Error("there are certificates");
    return live;
  }

  /** Runs `times` periodic checks of the files. Each is preceded by a call that comes 1 ms too early. */
  async function look(live: LiveCertificates, times: number): Promise<void> {
    for (let time = 0; time < times; time += 1) {
      live.look(nowMs + CHECK_MS - 1);
      nowMs += CHECK_MS;
      live.look(nowMs);
      await live.renewal;
    }
  }

  for (const [file, flag] of [
    ["ca", "--trusted-ca-file"],
    ["cert", "--cert-file"],
  ] as const) {
    it(`rejects a truncated ${flag} at a renewal and at startup, and names the line`, async () => {
      const path = join(folder, file);
      const more = { clientCertAuth: true, trustedCaFile: join(folder, "ca") };
      copyFileSync(pemFile("ca"), more.trustedCaFile);
      const live = open("server", more);
      const before = live.memberDial.secureContext;
      const line = readFileSync(path, "utf8").split("\n").length;
      appendFileSync(path, readFileSync(pemFile("other-ca")).subarray(0, 200));
      const why = new RegExp(`${flag} is .*: line ${line} begins a block that has no -----END`);
      await look(live, 2);
      expect(logged).to.have.length(1);
      expect(logged[0]).to.contain("not renewed").and.match(why);
      expect(live.memberDial.secureContext).to.equal(before);
      const files = { certFile: join(folder, "cert"), keyFile: join(folder, "key"), ...more };
      expect(() => parseNodeOptions({ name: "n1", dataDir: folder, ...files }, {})).to.throw(why);
    });
  }

  it("loads new files only once they have stopped changing, so a half-done renewal is no error", async () => {
    const live = open("expired");
    expect(live.expiresAtMs).to.equal(EXPIRED_MS);
    expect(logged).to.have.length(1);
    expect(logged[0]).to.match(/expired on .* 2021 GMT: clients refuse it/);
    install("cert", "server");
    await look(live, 1);
    install("key", "server-key");
    await look(live, 1);
    expect(live.expiresAtMs).to.equal(EXPIRED_MS);
    await look(live, 1);
    expect(live.expiresAtMs).to.equal(VALID_MS);
    await look(live, 3);
    expect(logged).to.have.length(2);
    expect(logged[1]).to.match(/^the certificate for clients is renewed, and valid until .* 2120 GMT$/);
  });

  it("warns if an address beyond loopback has no TLS, or requires no client certificate", () => {
    const own = { name: "n1", dataDir: folder, listenClient: "10.0.0.1:7401", listenPeer: "127.0.0.1:7501" };
    const bare = parseNodeOptions({ ...own, insecure: true }, {});
    expect(LiveCertificates.ofClientAddress(bare, logger)).to.equal(null);
    expect(LiveCertificates.ofPeerAddress(bare, logger)).to.equal(null);
    const they = "clients connect to 10.0.0.1:7401";
    expect(logged).to.deep.equal([`${they} without TLS (--insecure): anyone can connect`]);
    const encrypted = parseNodeOptions({ ...own, ...CLIENT_TLS, advertiseClient: "127.0.0.1:7401" }, {});
    LiveCertificates.ofClientAddress(encrypted, logger);
    expect(logged.slice(1)).to.deep.equal([
      `${they} without a certificate (see --client-cert-auth): anyone can connect`,
    ]);
    const mutual = { ...own, ...CLIENT_MUTUAL_TLS, advertiseClient: "127.0.0.1:7401" };
    LiveCertificates.ofClientAddress(parseNodeOptions(mutual, {}), logger);
    expect(logged).to.have.length(2);
  });

  it("keeps the old certificate while the new files are unusable, and logs that once", async () => {
    const live = open("server");
    unlinkSync(join(folder, "key"));
    await look(live, 4);
    expect(live.expiresAtMs).to.equal(VALID_MS);
    expect(logged).to.have.length(1);
    expect(logged[0]).to.match(/^the certificate for clients is not renewed, the old one stays: --key-file /);
    install("cert", "expired");
    install("key", "expired-key");
    await look(live, 2);
    expect(live.expiresAtMs).to.equal(EXPIRED_MS);
  });

  /** Opens files that both addresses use, as in a folder from `raftkv setup`. */
  function openShared(from: string, more: RawNodeOptions = {}): LiveCertificates {
    install("ca", "ca");
    const [peerCertFile, peerKeyFile, ca] = ["cert", "key", "ca"].map((name) => join(folder, name));
    return open(from, {
      peerCertFile,
      peerKeyFile,
      peerTrustedCaFile: ca,
      trustedCaFile: ca,
      clientCertAuth: true,
      ...more,
    });
  }

  function shownBy({ memberDial }: LiveCertificates): string {
    const context = memberDial.secureContext.context as { getCertificate(): Buffer };
    return new X509Certificate(context.getCertificate()).subject;
  }

  for (const order of [
    "cert key ca",
    "key cert ca",
    "cert ca key",
    "key ca cert",
    "ca cert key",
    "ca key cert",
  ])
    for (const how of ["appended", "replaced"])
      it(`changes to a CA that is ${how} once its files have arrived in the order ${order}`, async () => {
        const live = openShared("server");
        for (const name of order.split(" ")) {
          expect(shownBy(live)).not.to.include("stranger");
          expect(live.whyKept !== null).to.equal(name === "ca" && order.endsWith("ca"));
          if (name === "cert") install(name, "stranger");
          else if (name === "key") install(name, "stranger-key");
          else if (how === "replaced") install("ca", "other-ca");
          else appendFileSync(join(folder, "ca"), readFileSync(pemFile("other-ca")));
          await look(live, 3);
        }
        expect(shownBy(live)).to.include("stranger");
        expect(live.whyKept).to.equal(null);
      });

  for (const [what, begin, renewal, isKept] of [
    ["keeps a valid certificate in place of an expired one", () => openShared("server"), "expired", true],
    ["gives up an expired certificate for any other", () => openShared("expired"), "stranger", false],
    [
      "takes any CA's certificate if only clients see it",
      () => open("server", { trustedCaFile: pemFile("ca"), clientCertAuth: true }),
      "stranger",
      false,
    ],
  ] as const)
    it(what, async () => {
      const live = begin();
      install("cert", renewal);
      install("key", `${renewal}-key`);
      await look(live, 4);
      expect(shownBy(live).includes(renewal)).to.equal(!isKept);
      expect(logged.filter((line) => line.includes("stays"))).to.have.length(Number(isKept));
    });

  it("reports a certificate that it takes although it fails too, until the CA file is mended", async () => {
    const live = openShared("expired");
    install("cert", "stranger");
    install("key", "stranger-key");
    await look(live, 4);
    expect(live.whyFailing).to.include("fails with the CAs");
    install("ca", "other-ca");
    await look(live, 2);
    expect([live.whyFailing, live.whyKept]).to.deep.equal([null, null]);
  });

  it("reads no half-written files while it keeps a certificate", async () => {
    const live = openShared("server");
    install("cert", "expired");
    install("key", "expired-key");
    await look(live, 2);
    install("cert", "renewed");
    await look(live, 1);
    expect(live.whyKept).to.not.equal(null);
  });

  it("tries again after a read error at its first look at new files, and logs that once", async () => {
    const live = openShared("server");
    install("cert", "renewed");
    install("key", "renewed-key");
    const read = mock.method(fs, "readFileSync", () => {
      throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
    });
    syncBuiltinESMExports();
    await look(live, 4);
    read.mock.restore();
    syncBuiltinESMExports();
    expect(logged).to.have.length(1);
    expect(logged[0]).to.include("is not renewed").and.include("EMFILE");
    await look(live, 1);
    expect(shownBy(live)).to.include("renewed");
  });

  for (const [renewal, isKept] of [
    ["renewed", false],
    ["stranger", true],
  ] as const)
    it(`judges only the chain of "${renewal}" if the old certificate is not for the advertised host either`, async () => {
      const live = openShared("server", { advertiseClient: "elsewhere.example:7401" });
      install("cert", renewal);
      install("key", `${renewal}-key`);
      await look(live, 2);
      expect(shownBy(live)).to.include(isKept ? "server" : renewal);
    });

  for (const [peerHost, isTaken] of [
    ["localhost", true],
    ["127.0.0.1", false],
  ] as const)
    it(`${isTaken ? "gives clients, with a warning," : "withholds"} a renewal for localhost alone if members dial ${peerHost}`, async () => {
      const ca = await issue("ca", 2120);
      const live = openShared("server", { advertisePeer: `${peerHost}:7501` });
      const { keys, pem } = await issueWith({
        name: "new",
        by: ca,
        hosts: [{ type: "dns", value: "localhost" }],
      });
      appendFileSync(join(folder, "ca"), ca.pem);
      writeFileSync(join(folder, "cert"), pem);
      writeFileSync(join(folder, "key"), keyPemOf(keys));
      await look(live, 2);
      expect([shownBy(live) === "CN=new", live.whyKept === null]).to.deep.equal([isTaken, isTaken]);
      expect(logged.at(-1)).to.include("is not for 127.0.0.1");
    });

  // OpenSSL reads the real clock, so these two wait for it.
  for (const when of ["it becomes valid", "the old one expires"])
    it(`takes a certificate that is not valid yet once ${when}, although no file changes then @ci`, async () => {
      const ca = await issue("ca", 2120);
      const next = await issue("next", 2100);
      const soon = new Date(Date.now() + 4_000);
      const isOldEnding = when === "the old one expires";
      const write = ({ keys, pem }: Issued): void => {
        writeFileSync(join(folder, "cert"), pem);
        writeFileSync(join(folder, "key"), keyPemOf(keys));
      };
      const live = openShared("server");
      const given = mock.method(live.createServer({}), "setSecureContext").mock;
      writeFileSync(join(folder, "ca"), ca.pem);
      write(await issueWith({ name: "old", by: ca, ...(isOldEnding ? { to: soon } : {}) }));
      await look(live, 2);
      appendFileSync(join(folder, "ca"), next.pem);
      write(await issueWith({ name: "new", by: next, from: isOldEnding ? new Date("2090") : soon }));
      await look(live, 2);
      expect(shownBy(live)).to.equal("CN=old");
      expect(live.expiresAtMs, "the new CA counts at once").to.be.at.most(Date.UTC(2100));
      expect(String(given.calls.at(-1)?.arguments[0].ca)).to.include(next.pem);
      await until("it is taken", () => look(live, 1).then(() => live.whyKept === null), { everyMs: 250 });
      expect(shownBy(live)).to.equal("CN=new");
    });
});
