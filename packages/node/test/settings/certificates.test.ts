import {
  appendFileSync,
  copyFileSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  unlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseNodeOptions } from "@raftkv/node";
import type { RawNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { pemFile } from "@raftkv/kit";
import type { Logger } from "../../dist/log-lines/logger.js";
import { LiveCertificates } from "../../dist/net/tls/live-certificates.js";
import { CLIENT_MUTUAL_TLS, CLIENT_TLS } from "../support/certificates.js";

const CHECK_MS = 1_000;
const EXPIRED_MS = Date.UTC(2021, 0, 1);
const VALID_MS = Date.UTC(2120, 0, 1);

describe("the certificates of an address, while the node runs", () => {
  let folder = "";
  let said: string[] = [];
  let nowMs = 0;
  const say = (_facts: object, line: string): void => void said.push(line);
  const logger = { info: say, warn: say, error: say } as unknown as Logger;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "raftkv-certificates-"));
    said = [];
    nowMs = 0;
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  /** As renewals do it: another file takes the name, whole. */
  function put(name: "cert" | "key", from: string): void {
    copyFileSync(pemFile(from), join(folder, "new"));
    renameSync(join(folder, "new"), join(folder, name));
  }

  function open(from: string, more: RawNodeOptions = {}): LiveCertificates {
    put("cert", from);
    put("key", `${from}-key`);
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

  /** So often the files are looked at when it is time, and once before that. */
  function look(live: LiveCertificates, times: number): void {
    for (let time = 0; time < times; time += 1) {
      live.look(nowMs + CHECK_MS - 1);
      nowMs += CHECK_MS;
      live.look(nowMs);
    }
  }

  for (const [file, flag] of [
    ["ca", "--trusted-ca-file"],
    ["cert", "--cert-file"],
  ] as const) {
    it(`stay, and no node starts, when ${flag} ends in half a certificate: its line is named`, () => {
      const path = join(folder, file);
      const more = { clientCertAuth: true, trustedCaFile: join(folder, "ca") };
      copyFileSync(pemFile("ca"), more.trustedCaFile);
      const live = open("server", more);
      const before = live.memberDial.secureContext;
      const line = readFileSync(path, "utf8").split("\n").length;
      appendFileSync(path, readFileSync(pemFile("other-ca")).subarray(0, 200));
      const why = new RegExp(`${flag} is .*: line ${line} begins a block that has no -----END`);
      look(live, 2);
      expect(said).to.have.length(1);
      expect(said[0]).to.contain("not renewed").and.match(why);
      expect(live.memberDial.secureContext).to.equal(before);
      const files = { certFile: join(folder, "cert"), keyFile: join(folder, "key"), ...more };
      expect(() => parseNodeOptions({ name: "n1", dataDir: folder, ...files }, {})).to.throw(why);
    });
  }

  it("are taken once all files stay as they are: a half of them is no error", () => {
    const live = open("expired");
    expect(live.expiresAtMs).to.equal(EXPIRED_MS);
    expect(said).to.have.length(1);
    expect(said[0]).to.match(/expired on .* 2021 GMT: clients refuse it/);
    put("cert", "server");
    look(live, 1);
    put("key", "server-key");
    look(live, 1);
    expect(live.expiresAtMs).to.equal(EXPIRED_MS);
    look(live, 1);
    expect(live.expiresAtMs).to.equal(VALID_MS);
    look(live, 3);
    expect(said).to.have.length(2);
    expect(said[1]).to.match(/^the certificate for clients is renewed, and valid until .* 2120 GMT$/);
  });

  it("are missed aloud where a network reaches an address that keeps nobody out", () => {
    const own = { name: "n1", dataDir: folder, listenClient: "10.0.0.1:7401", listenPeer: "127.0.0.1:7501" };
    const bare = parseNodeOptions({ ...own, insecure: true }, {});
    expect(LiveCertificates.ofClientAddress(bare, logger)).to.equal(null);
    expect(LiveCertificates.ofPeerAddress(bare, logger)).to.equal(null);
    const they = "clients connect to 10.0.0.1:7401";
    expect(said).to.deep.equal([`${they} without TLS (--insecure): anyone can connect`]);
    const encrypted = parseNodeOptions({ ...own, ...CLIENT_TLS, advertiseClient: "127.0.0.1:7401" }, {});
    LiveCertificates.ofClientAddress(encrypted, logger);
    expect(said.slice(1)).to.deep.equal([
      `${they} without a certificate (see --client-cert-auth): anyone can connect`,
    ]);
    const mutual = { ...own, ...CLIENT_MUTUAL_TLS, advertiseClient: "127.0.0.1:7401" };
    LiveCertificates.ofClientAddress(parseNodeOptions(mutual, {}), logger);
    expect(said).to.have.length(2);
  });

  it("stay the old ones while the new ones cannot be used, which is told once", () => {
    const live = open("server");
    unlinkSync(join(folder, "key"));
    look(live, 4);
    expect(live.expiresAtMs).to.equal(VALID_MS);
    expect(said).to.have.length(1);
    expect(said[0]).to.match(/^the certificate for clients is not renewed, the old one stays: --key-file /);
    put("cert", "expired");
    put("key", "expired-key");
    look(live, 2);
    expect(live.expiresAtMs).to.equal(EXPIRED_MS);
  });
});
