import { etcdApi } from "@raftkv/etcd";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { longDurationOf, parseDuration } from "../../dist/input/duration.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

describe("a duration with several units", () => {
  it("is the sum of its parts, as in Go", () => {
    expect(parseDuration("--timeout", "1m30s")).to.equal(90_000);
    expect(parseDuration("--timeout", "1h0m0.5s20ms")).to.equal(3_600_520);
    expect(["1d12h", "1h30m", "7 d"].map(longDurationOf)).to.deep.equal([
      129_600_000, 5_400_000, 604_800_000,
    ]);
  });

  it("is refused when a unit is missing, unknown or out of order", () => {
    for (const text of ["1h30", "30m1h", "1m1m", "1 5m", "1h30x", "1month", "1M", "h30m"])
      expect(longDurationOf(text), text).to.equal(null);
  });
});

describe("the help of a subcommand", () => {
  it("has its own examples, and not those of its parent", async () => {
    expect(String((await raftkv(["setup", "renew", "--help"])).out))
      .to.contain("raftkv setup renew n1")
      .and.not.to.contain("three machines");
  });
});

describe("a beginner's mistakes", () => {
  const clusters: LocalNodes[] = [];

  async function start(): Promise<string> {
    const cluster = await startCluster({ nodes: 1, parts: { protocols: [etcdApi] } });
    clusters.push(cluster);
    return cluster.endpoint("n1");
  }

  /** Gives the exit code, and all that was printed. */
  async function run(line: string, input = ""): Promise<string> {
    const { code, err, out } = await raftkv([...line.split(" "), PATIENTLY], {
      env: { RAFTKV_ENDPOINTS: clusters[0]?.endpoint("n1") ?? "" },
      input: Buffer.from(input),
    });
    return `${code} ${out.toString()}${err}`;
  }

  before(start);

  it("import --replace fails with NOT_EMPTY and changes nothing if the cluster has a stream", async () => {
    await run("kv put a 1");
    await run("stream append logs", "one\n");
    const before = await run("export");
    expect(await run(`import --replace --from-etcd ${await start()}`)).to.match(
      /^2 error: the cluster has the stream "logs", .*\(NOT_EMPTY\)/,
    );
    expect(await run("export")).to.equal(before);
  });

  it("kv incr explains that a newline makes a value NOT_A_NUMBER", async () => {
    await run("kv put n -", "5\n");
    expect(await run("kv incr n")).to.match(/^5 .*not contain a newline.*\(NOT_A_NUMBER\)/);
  });

  it("an endpoint with credentials is refused without echoing the password", async () => {
    for (const line of ["kv get a --endpoints", "status --endpoints", "import --from-etcd"]) {
      const said = await run(`${line} http://ann:se,cret@127.0.0.1:1`);
      expect(said, line)
        .to.match(/^2 .*has an @/)
        .and.not.to.contain("cret");
    }
  });

  it("auth whoami says whether the login is missing or wrong", async () => {
    expect(await run("auth whoami")).to.match(/^5 .*give --user/);
    expect(await run("auth whoami --user x --password-file -", "y")).to.match(/^5 .*password is wrong/);
  });

  it("a password file may have a line of spaces after the password", async () => {
    await run("user add bob --new-password-file -", "secret");
    expect(await run("auth whoami --user bob --password-file -", "secret\r\n  \r\n")).to.equal("0 bob\n");
  });

  // It comes last, since it turns authentication on.
  it("role allow warns that * is not a wildcard, and a denied stream read asks for a prefix permission", async () => {
    for (const user of ["root", "ann"]) await run(`user add ${user} --new-password-file -`, "secret");
    for (const line of ["user grant root root", "role add r", "user grant ann r"]) await run(line);
    expect(await run("role allow r read logs")).to.equal("0 role r has read on key logs\n");
    expect(await run("role allow r read logs*")).to.match(/^0 .*\nwarning: \* is not a wildcard/);
    await run("auth enable");
    expect(await run("stream read logs --user ann --password-file -", "secret")).to.match(
      /^5 .*may not read the stream "logs", which needs a permission on a prefix/,
    );
  });
});
