// Each shape of chain is offered as a renewal, and is also given to a real member that must reach another.
import { webcrypto } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KeyUsageFlags } from "@peculiar/x509";
import { temporaryDirectory, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { parseNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { LiveCertificates } from "../../../dist/net/tls/live-certificates.js";
import { issueWith, keyPemOf, pemOf, x509 } from "@raftkv/kit/harness/certificates";
import type { Issued, Wanted } from "@raftkv/kit/harness/certificates";
import { loggerInto } from "../../support/plain-parts.js";

type More = Partial<Wanted>;

/** The member's chain with its own certificate first, and what the CA file holds beside the old root. */
interface Shape {
  readonly chain: readonly [Issued, ...Issued[]];
  readonly trusted?: readonly Issued[];
}

const { digitalSignature, keyCertSign } = x509.KeyUsageFlags;
const SERVER = "1.3.6.1.5.5.7.3.1";
const CLIENT = "1.3.6.1.5.5.7.3.2";
const EXPIRED = { to: new Date("2021") };
const EARLY = { from: new Date("2110") };
const UNKNOWN = new x509.Extension("1.2.3.4", true, Buffer.from("0500", "hex"));

const isCa = (pathLength?: number) => new x509.BasicConstraintsExtension(true, pathLength, true);
const keyFor = (usage: KeyUsageFlags) => new x509.KeyUsagesExtension(usage, true);
const onlyFor = (...usages: string[]) => new x509.ExtendedKeyUsageExtension(usages);
/** Returns name constraints that permit one network, given as an address and a mask in hex. */
const onlyIn = (network: string) =>
  new x509.Extension("2.5.29.30", true, Buffer.from(`300ea00c300a8708${network}`, "hex"));
const caWith = (...extensions: NonNullable<Wanted["extensions"]>): More => ({
  extensions: [isCa(), ...extensions],
});
const authority = (name: string, more: More = {}) => issueWith({ name, hosts: [], ...caWith(), ...more });

/** Returns a chain below `root` with one intermediate for each of `middles`. */
async function below(root: Issued, middles: readonly More[], own: More = {}): Promise<Shape> {
  const issuers: Issued[] = [];
  for (const more of middles)
    issuers.unshift(await authority(`middle ${issuers.length}`, { by: issuers[0] ?? root, ...more }));
  return { chain: [await issueWith({ name: "new", by: issuers[0] ?? root, ...own }), ...issuers] };
}

const belowOld = (middles: readonly More[], own?: More) => (root: Issued) => below(root, middles, own);
const belowNew = (more: More, middles: readonly More[]) => async (): Promise<Shape> => {
  const root = await authority("new root", more);
  return { ...(await below(root, middles)), trusted: [root] };
};
const withKey = (algorithm: webcrypto.RsaHashedKeyGenParams) => async (root: Issued) =>
  below(root, [], { keys: await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]) });
const RSA = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256", publicExponent: Uint8Array.of(1, 0, 1) };

type Shapes = Readonly<Record<string, (root: Issued) => Promise<Shape>>>;

const SOUND: Shapes = {
  "the same CA": belowOld([]),
  "an intermediate": belowOld([{}]),
  "two intermediates": belowOld([{}, {}]),
  "an appended CA": belowNew({}, []),
  "an intermediate that the path length allows": belowNew({ extensions: [isCa(1)] }, [{}]),
  "an intermediate for both usages": belowOld([caWith(onlyFor(SERVER, CLIENT))]),
  "an intermediate for this network": belowOld([caWith(onlyIn("7f000000ff000000"))]),
  "an RSA key": withKey({ ...RSA, modulusLength: 2048 }),
  async "an intermediate that only the CA file has"(root) {
    const [own, ...trusted] = (await below(root, [{}])).chain;
    return { chain: [own], trusted };
  },
  async "intermediates in the wrong order, and the root"(root) {
    const [own, ...issuers] = (await below(root, [{}, {}])).chain;
    return { chain: [own, root, ...issuers.reverse()] };
  },
  async "a self-signed certificate in the CA file"() {
    const own = await issueWith({ name: "new" });
    return { chain: [own], trusted: [own] };
  },
};

const UNSOUND: Shapes = {
  "an intermediate that the root forbids": belowNew({ extensions: [isCa(0)] }, [{}]),
  "an intermediate that another forbids": belowOld([{ extensions: [isCa(0)] }, {}]),
  "an intermediate that is no CA": belowOld([{ extensions: [new x509.BasicConstraintsExtension(false)] }]),
  "an intermediate without constraints": belowOld([{ extensions: [keyFor(keyCertSign)] }]),
  "an intermediate that may not sign": belowOld([caWith(keyFor(digitalSignature))]),
  "an intermediate for servers alone": belowOld([caWith(onlyFor(SERVER))]),
  "an intermediate for clients alone": belowOld([caWith(onlyFor(CLIENT))]),
  "an intermediate for another network": belowOld([caWith(onlyIn("0a000000ff000000"))]),
  "an intermediate with an unknown critical extension": belowOld([caWith(UNKNOWN)]),
  "an expired intermediate": belowOld([EXPIRED]),
  "an intermediate that is not valid yet": belowOld([EARLY]),
  "an expired root": belowNew(EXPIRED, []),
  "an expired certificate": belowOld([], EXPIRED),
  "a certificate that is not valid yet": belowOld([], EARLY),
  "a certificate for servers alone": belowOld([], { extensions: [onlyFor(SERVER)] }),
  "an unknown critical extension": belowOld([], { extensions: [UNKNOWN] }),
  "a key that may only sign certificates": belowOld([], { extensions: [keyFor(keyCertSign)] }),
  "another address": belowOld([], { hosts: [{ type: "ip", value: "127.0.0.2" }] }),
  "the address as a name": belowOld([], { hosts: [{ type: "dns", value: "127.0.0.1" }] }),
  "a missing intermediate": async (root) => ({ chain: [(await below(root, [{}])).chain[0]] }),
  "an unknown CA": async () => below(await authority("new root"), []),
  "an unknown CA with the old one's name": async () => below(await authority("root"), []),
  async "a trusted intermediate without its root, beside the old root"() {
    const { chain } = await below(await authority("new root"), [{}]);
    return { chain, trusted: chain.slice(1) };
  },
  async "another intermediate than the trusted one"() {
    const root = await authority("new root");
    return { ...(await below(root, [{}])), trusted: [await authority("other", { by: root })] };
  },
};

const IN_CI = ["an intermediate", "an intermediate for servers alone"];

describe("a renewed peer certificate (C9)", () => {
  let folder: string;
  let root: Issued;
  beforeEach(async () => {
    folder = temporaryDirectory();
    root = await authority("root");
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  const filesOf = (name: string) => ({
    peerCertFile: join(folder, `${name}.pem`),
    peerKeyFile: join(folder, `${name}.key`),
    peerTrustedCaFile: join(folder, "ca.pem"),
  });

  function install(name: string, { chain, trusted = [] }: Shape): void {
    const { peerCertFile, peerKeyFile, peerTrustedCaFile } = filesOf(name);
    writeFileSync(peerCertFile, pemOf(chain));
    writeFileSync(peerKeyFile, keyPemOf(chain[0].keys));
    writeFileSync(peerTrustedCaFile, pemOf([root, ...trusted]));
  }

  /** Renews the files of n2, and returns whether the new certificate is then in use. */
  async function isTaken(shape: Shape, old: More = {}, advertisePeer = "127.0.0.1:2"): Promise<boolean> {
    for (const name of ["n1", "n2"]) install(name, await below(root, [], { name: "old", ...old }));
    const own = { name: "n2", dataDir: folder, listenClient: "127.0.0.1:1", listenPeer: "127.0.0.1:2" };
    const options = parseNodeOptions({ ...own, advertisePeer, ...filesOf("n2") }, {});
    const live = LiveCertificates.ofPeerAddress(options, loggerInto([])) as LiveCertificates;
    install("n2", shape);
    for (const looks of [1, 2]) live.look(looks * options.certCheckMs);
    await live.renewal;
    const context = live.memberDial.secureContext.context as { getCertificate(): Buffer };
    return new x509.X509Certificate(new Uint8Array(context.getCertificate())).subject === "CN=new";
  }

  /** Starts two members from the files, and returns whether they elect a leader or one of them gives up on the other. */
  async function doMembersConnect(): Promise<boolean> {
    const log = join(folder, "log");
    const nodes = await planCluster({
      processes: true,
      nodes: 2,
      logOf: () => log,
      envOf: (name) => ({
        RAFTKV_PEER_CERT_FILE: filesOf(name).peerCertFile,
        RAFTKV_PEER_KEY_FILE: filesOf(name).peerKeyFile,
        RAFTKV_PEER_TRUSTED_CA_FILE: filesOf(name).peerTrustedCaFile,
      }),
    });
    nodes.spawnMissing();
    const outcome = await until(
      "they connect or fail to",
      async () => {
        if ((await nodes.look("n1"))?.role === "leader" || (await nodes.look("n2"))?.role === "leader")
          return "led";
        const isRefused = /no connection to n\d: [^"]*(?:certificate|SSL|subtree)/.test(
          readFileSync(log, "utf8"),
        );
        return isRefused || nodes.hasEnded("n2") ? "refused" : null;
      },
      { everyMs: 100 },
    );
    await nodes.close();
    return outcome === "led";
  }

  for (const [shapes, isSound] of [
    [SOUND, true],
    [UNSOUND, false],
  ] as const) {
    const verdict = isSound ? "taken" : "refused";
    it(`is ${verdict} in each shape that is listed so`, async () => {
      for (const [what, make] of Object.entries(shapes))
        expect(await isTaken(await make(root)), what).to.equal(isSound);
    });
    for (const [what, make] of Object.entries(shapes))
      it(`is ${verdict}, as between real members, with ${what}${IN_CI.includes(what) ? "" : " @long"}`, async () => {
        expect([await isTaken(await make(root)), await doMembersConnect()]).to.deep.equal([isSound, isSound]);
      });
  }

  for (const [host, type, value, isFor] of [
    ["n2.db.example", "dns", "N2.db.example", true],
    ["n2.db.example.", "dns", "n2.db.example", true],
    ["n2.db.example", "dns", "*.db.example", true],
    ["n2.db.example", "dns", "*.example", false],
    ["[::1]", "ip", "::1", true],
  ] as const)
    it(`for ${value} is ${isFor ? "taken" : "refused"} at ${host}`, async () => {
      const old = { hosts: [{ type, value: type === "ip" ? value : "n2.db.example" }] };
      const shape = await below(root, [], { hosts: [{ type, value }] });
      expect(await isTaken(shape, old, `${host}:2`)).to.equal(isFor);
    });
});
