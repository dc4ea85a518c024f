import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import {
  cpSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { parseNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { findEndpoints } from "../../dist/connect/endpoints.js";
import { formatMachine, parseMachines } from "../../dist/setup/machines.js";
import { refreshSetup } from "../../dist/setup/refresh.js";
import { writeAll } from "../../dist/setup/write-all.js";
import { raftkv } from "../support/captured.js";

// These tests only write files. Nothing connects to the hosts that they name.
const THREE = "n1=192.0.2.1 n2=db2.example null=[2001:db8::3]:8000/witness";

describe("parseMachines", () => {
  const understood: readonly (readonly [string, string])[] = [
    [
      "a=192.0.2.1, b=192.0.2.2:8000,c=192.0.2.3:1:2",
      "a=192.0.2.1:7401:7501 b=192.0.2.2:8000:8100 c=192.0.2.3:1:2",
    ],
    [
      "a=localhost:7402 b=localhost c=LocalHost",
      "a=localhost:7402:7502 b=localhost:7401:7501 c=localhost:7403:7503",
    ],
    ["a=https://DB1.Example.:443/", "a=db1.example:443:543"],
    ["a=bücher.example", "a=xn--bcher-kva.example:7401:7501"],
    ["a=2001:DB8:0::1 b=[2001:db8::1]", "a=[2001:db8::1]:7401:7501 b=[2001:db8::1]:7402:7502"],
    ["a=x b=y c=2001:db8::3/witness", "a=x:7401:7501 b=y:7401:7501 c=[2001:db8::3]:7401:7501/witness"],
  ];
  for (const [typed, meant] of understood) {
    it(`reads ${typed}`, () => {
      for (const text of [typed, meant])
        expect(parseMachines(text).map(formatMachine).join(" ")).to.equal(meant);
    });
  }

  const refused: readonly (readonly [string, string])[] = [
    ["", "no member is given"],
    ["db1", '"db1" must be NAME=HOST'],
    ["a=", '"a=" must be NAME=HOST'],
    ["a=x:http", '"a=x:http" must be NAME=HOST'],
    ["../a=x", 'the name "../a" must be'],
    ["a=x A=y", "the name A is given twice"],
    ["a=root@x", 'the host "root@x" must be'],
    ["a=x;ls", 'the host "x;ls" must be'],
    ["a=010.0.0.1", 'the host "010.0.0.1" must be'],
    ["a=192.0.2.1/24", 'the host "192.0.2.1/24" must be'],
    ["a=fe80::1%eth0", 'the host "fe80::1%eth0" must be'],
    ["a=0.0.0.0", "must be one that others can connect to"],
    ["a=x:65500", "needs port 65600"],
    ["a=x b=x:7501", "needs port 7501, which is already in the list"],
    ["a=localhost b=x", "a is on localhost, which the members on other machines cannot reach"],
    ["a=x b=y/witness", "fewer than half of them may be witnesses"],
  ];
  for (const [typed, message] of refused)
    it(`refuses "${typed}"`, () => void expect(() => parseMachines(typed)).to.throw(message));
});

describe("raftkv setup", () => {
  const cwd = directoryForEachTest();
  const at = (path: string): string => join(cwd(), "raftkv-setup", path);
  const certificateOf = (folder: string) => new X509Certificate(readFileSync(at(`${folder}/cert.pem`)));
  const attempt = (words: string) => raftkv(["setup", ...words.split(" ")], { cwd: cwd() });

  async function setup(words: string): Promise<string> {
    const { code, err, out } = await attempt(words);
    expect(code, err).to.equal(0);
    return out.toString();
  }

  function allFiles(): Record<string, string | null> {
    const paths = readdirSync(cwd(), { recursive: true, encoding: "utf8" });
    const read = (path: string) => (statSync(path).isFile() ? readFileSync(path, "utf8") : null);
    return Object.fromEntries(paths.map((path) => [path, read(join(cwd(), path))]));
  }

  async function expectRefusal(words: string, message: RegExp): Promise<void> {
    const before = allFiles();
    const { code, err } = await attempt(words);
    expect(err).to.match(message);
    expect(code).to.equal(2);
    expect(allFiles()).to.deep.equal(before);
  }

  it("writes folders that work wherever they are copied, and keeps the keys private", async () => {
    expect(await setup(THREE)).to.contain("  raftkv-setup/nodes/null/install.sh root@2001:db8::3\n");
    const copy = join(cwd(), "else where");
    const optionsOf = (name: string) => {
      rmSync(copy, { recursive: true, force: true });
      renameSync(at(`nodes/${name}`), copy);
      return parseNodeOptions({ config: join(copy, "raftkv.yaml") }, {});
    };
    for (const key of ["ca/ca-key.pem", "nodes/n1/key.pem", "clients/root/key.pem"])
      expect(statSync(at(key)).mode & 0o777, key).to.equal(0o600);
    expect(readFileSync(at(".gitignore"), "utf8")).to.equal("*\n");
    const caKey = readFileSync(at("ca/ca-key.pem"), "utf8");
    expect(Object.values(allFiles()).filter((text) => text === caKey)).to.have.length(1);

    const named = optionsOf("n2");
    expect(named).to.include({
      auto: true,
      start: "init",
      historyKeepMs: 3_600_000,
      dataDir: join(copy, "data"),
    });
    expect([named.listenPeer.host, named.advertisePeer.host]).to.deep.equal(["0.0.0.0", "db2.example"]);
    for (const files of [named.clientCertificates, named.peerCertificates])
      expect(files?.ca?.path).to.equal(join(copy, "ca.pem"));
    const listenPeer = { host: "2001:db8::3", port: 8100 };
    expect(optionsOf("null")).to.deep.include({ name: "null", witness: true, listenPeer });
  });

  it("issues certificates that OpenSSL's strict mode accepts, for their own purposes and hosts only", async function () {
    if (spawnSync("openssl", ["version"]).error !== undefined) this.skip();
    await setup(`${THREE} --extra-hosts lb.example`);
    await setup("renew n1");
    const verifies = (folder: string, checks: string): boolean => {
      const line = `verify -x509_strict -CAfile ca/ca.pem -purpose ${checks} ${folder}/cert.pem`;
      return spawnSync("openssl", line.split(" "), { cwd: at(".") }).status === 0;
    };
    const expected = [
      ["nodes/n1", "sslserver -verify_ip 192.0.2.1", true],
      ["nodes/n1", "sslclient -verify_hostname lb.example", true],
      ["nodes/n2", "sslserver -verify_hostname db2.example", true],
      ["nodes/null", "sslserver -verify_ip 2001:db8::3", true],
      ["clients/root", "sslclient", true],
      ["clients/root", "sslserver", false],
      ["nodes/n2", "sslserver -verify_ip 192.0.2.1", false],
    ] as const;
    for (const [folder, checks, isValid] of expected)
      expect(verifies(folder, checks), `${folder} ${checks}`).to.equal(isValid);
    expect(certificateOf("nodes/n1").subject).to.not.contain("CN=");
  });

  it("adds a member that only joins, and a client that knows the new member", async () => {
    await setup(THREE);
    expect(await setup("member n4=db2.example")).to.contain("raftkv member add n4 --peer db2.example:7502\n");
    expect(parseNodeOptions({ config: at("nodes/n4/raftkv.yaml") }, {}).start).to.equal("join");
    await setup("client 007");
    expect(certificateOf("clients/007").subject).to.equal("CN=007");
    const endpoints = findEndpoints(undefined, { RAFTKV_CLIENT_DIR: "raftkv-setup/clients/007" }, cwd());
    expect(endpoints.map(({ address }) => address).join()).to.equal(
      "192.0.2.1:7401,db2.example:7401,db2.example:7402",
    );
  });

  const backupOf = (name: string) => {
    const { backupKeyFile = "", backupTo } = parseNodeOptions(
      { config: at(`nodes/${name}/raftkv.yaml`) },
      {},
    );
    expect(statSync(backupKeyFile).mode & 0o777).to.equal(0o600);
    return [backupTo, readFileSync(backupKeyFile, "utf8")];
  };

  it("gives all members one backup and one private key, also after a refresh and to later members", async () => {
    const { err } = await attempt(`${THREE} --backup-to S3://acme/shop/?region=eu-west-1`);
    expect(err).to.contain("keep a copy of raftkv-setup/backup.key").and.contain("raftkv-setup/backup.env");
    for (const name of ["backup.key", "backup.env"]) expect(statSync(at(name)).mode & 0o777).to.equal(0o600);
    const key = readFileSync(at("backup.key"), "utf8");
    rmSync(at("backup.key"));
    await refreshSetup(at("."), [
      { name: "n1", peer: "192.0.2.1:7501" },
      { name: "n2", peer: "db2.example:7501" },
    ] as never);
    await setup("member n4=192.0.2.4");
    for (const name of ["n1", "n2", "null", "n4"])
      expect(backupOf(name)).to.deep.equal(["s3://acme/shop?region=eu-west-1", key]);
  });

  it("says that there is no backup, adds one later, and never replaces its key or credentials", async () => {
    expect((await attempt(THREE)).err).to.match(
      /^note: this cluster has no backup: `raftkv setup backup .*\n$/,
    );
    await expectRefusal("backup", /give one location/);
    await expectRefusal("backup s3://id:hush@acme", /^(?!.*hush).*free of credentials/);
    writeFileSync(at("nodes/n1/install.sh"), "of an earlier version");
    expect(await setup("backup s3://acme/shop")).to.contain("n1/install.sh root@192.0.2.1\n");
    expect(readFileSync(at("nodes/n1/install.sh"), "utf8")).to.contain("backup.key");
    expect(statSync(at("nodes/n1/install.sh")).mode & 0o100).to.equal(0o100);
    const [, key] = backupOf("n1");
    writeFileSync(at("backup.env"), "filled in");
    await setup("backup s3://acme/other");
    expect(backupOf("n2")).to.deep.equal(["s3://acme/other", key]);
    expect(readFileSync(at("backup.env"), "utf8")).to.equal("filled in");
    for (const folder of [".", "nodes/n1", "nodes/n2", "nodes/null"]) rmSync(at(`${folder}/backup.key`));
    await expectRefusal("member n4=192.0.2.4", /the backup's key is missing/);
    await expectRefusal("backup /mnt/backups", /the backup's key is missing/);
  });

  it("writes leader priorities for the named members only, and refuses any that would not apply", async () => {
    for (const wrong of ["n1=11", "n1=-1", "n1=", "0", "n9=0", "n1=0,n1=1"])
      await expectRefusal(`${THREE} --leader-priority ${wrong}`, /--leader-priority (has|names)/);
    await expectRefusal(`${THREE} --embed --leader-priority n1=0`, /RAFTKV_LEADER_PRIORITY/);
    await setup(`${THREE} --leader-priority n1=10,null=0`);
    await setup("member n4=192.0.2.4 --leader-priority 3");
    const priorityOf = (name: string) =>
      parseNodeOptions({ config: at(`nodes/${name}/raftkv.yaml`) }, {}).leaderPriority;
    expect(["n1", "n2", "null", "n4"].map(priorityOf)).to.deep.equal([10, 5, 0, 3]);
  });

  it("renews only the named certificates, and never beyond the life of the CA", async () => {
    await setup(`${THREE} --valid-for 1d`);
    const [before, old] = [allFiles(), certificateOf("nodes/n2")];
    await setup("renew n2 root --valid-for 3650d");
    const changed = Object.entries(allFiles()).filter(([path, text]) => before[path] !== text);
    expect(changed.map(([path]) => path)).to.have.members([
      "raftkv-setup/nodes/n2/cert.pem",
      "raftkv-setup/clients/root/cert.pem",
    ]);
    const renewed = certificateOf("nodes/n2");
    expect(renewed.validTo).to.equal(new X509Certificate(readFileSync(at("ca/ca.pem"))).validTo);
    expect(renewed.serialNumber).to.not.equal(old.serialNumber);
    expect(renewed.publicKey.equals(old.publicKey)).to.equal(true);
  });

  it("changes nothing when it refuses", async () => {
    await expectRefusal("client app", /there is no .*members: give --dir/);
    await expectRefusal("n1=x n2=0.0.0.0 --dir a/b", /USAGE/);
    await expectRefusal("n1=x --nope", /unknown argument: --nope/);
    await setup(THREE);
    await expectRefusal("n1=x", /raftkv-setup already exists.*FILE_EXISTS/);
    await expectRefusal("member n1=x", /n1 already exists.*FILE_EXISTS/);
    await expectRefusal("client root", /root already exists.*FILE_EXISTS/);
    await expectRefusal("client ../ca", /the name "..\/ca" must be/);
    await expectRefusal("renew n1 n9", /no certificate for n9; it has n1, n2, null, root/);
    await setup("n1=x --dir other");
    cpSync(join(cwd(), "other/clients/root"), at("clients/foreign"), { recursive: true });
    await expectRefusal("renew", /foreign\/cert.pem cannot be used: it was signed by another CA/);
    cpSync(join(cwd(), "other/ca/ca-key.pem"), at("ca/ca-key.pem"));
    await expectRefusal("client app", /the key does not belong to the certificate/);
    rmSync(at("ca"), { recursive: true });
    await expectRefusal("renew", /the CA in .* cannot be used: ENOENT/);
  });

  it("leaves nothing behind when a write fails halfway", () => {
    writeFileSync(join(cwd(), "kept"), "old");
    const contents = new Map<string, string | Record<string, string>>([
      [join(cwd(), "kept"), "new"],
      [join(cwd(), "a/b"), { first: "", ["x".repeat(300)]: "" }],
    ]);
    expect(() => writeAll(contents)).to.throw(/setup cannot write: ENAMETOOLONG/);
    expect(allFiles()).to.deep.equal({ kept: "old" });
  });

  it("lets the endpoints of a client folder be edited, and overridden by a variable", () => {
    const env = { RAFTKV_CLIENT_DIR: "app" };
    const addresses = (more = {}) =>
      findEndpoints(undefined, { ...env, ...more }, cwd()).map((one) => one.address);
    expect(addresses).to.throw(
      /RAFTKV_CLIENT_DIR must be a folder.*app\/endpoints cannot be read \(ENOENT\)/,
    );
    mkdirSync(join(cwd(), "app"));
    writeFileSync(join(cwd(), "app/endpoints"), "\ufeff# moved\r\nhttps://a:1\r\nb:2\r\n");
    expect(addresses()).to.deep.equal(["a:1", "b:2"]);
    expect(addresses({ RAFTKV_ENDPOINTS: "c:3" })).to.deep.equal(["c:3"]);
  });
});
