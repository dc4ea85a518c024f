import { chmodSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import {
  NUMERIC_SETTINGS,
  checkStart,
  exitCodeOf,
  freePorts,
  keyOf,
  parseNodeOptions,
  startNode,
} from "@raftkv/node";
import type { NumericName, RawNodeOptions } from "@raftkv/node";
import { asNobody } from "../support/as-nobody.js";
import { wordForDefault } from "../support/numeric-settings.js";

/** The required settings. They take six lines, so a line that a test appends is line 7. */
const HEAD = `name: n1
data-dir: data
init: true
listen-client: 127.0.0.1:7401
listen-peer: 127.0.0.1:7501
initial-cluster: n1=127.0.0.1:7501
`;

describe("the configuration file", () => {
  let folder = "";
  let path = "";
  before(() => {
    folder = mkdtempSync(join(tmpdir(), "raftkv-config-"));
    path = join(folder, "n1.yaml");
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  function parse(text: string, raw: RawNodeOptions = {}, env: Record<string, string> = {}) {
    writeFileSync(path, text);
    return parseNodeOptions({ config: path, ...raw }, env);
  }

  it("accepts every knob under its own key", () => {
    const names = Object.keys(NUMERIC_SETTINGS) as NumericName[];
    const lines = names.map(
      (name) =>
        `${keyOf(name)}: ${wordForDefault(NUMERIC_SETTINGS[name]) ?? NUMERIC_SETTINGS[name].default}\n`,
    );
    expect(parse(HEAD + lines.join(""))).to.deep.include({
      name: "n1",
      start: "init",
      ...Object.fromEntries(names.map((name) => [name, NUMERIC_SETTINGS[name].default])),
    });
    for (const name of names) {
      // The error for a value beyond the setting's range proves that the key is read as this setting.
      const line = `${keyOf(name)}: ${NUMERIC_SETTINGS[name].max + 1}\n`;
      expect(() => parse(HEAD + line), name).to.throw(
        `${path}:7: ${keyOf(name)} is "${NUMERIC_SETTINGS[name].max + 1}"`,
      );
    }
  });

  it("overrides the default, and is overridden by a variable and by a flag", () => {
    const text = `${HEAD}tick-ms: 20\n`;
    expect(parse(HEAD).tickMs).to.equal(10);
    expect(parse(text).tickMs).to.equal(20);
    expect(parse(text, {}, { RAFTKV_TICK_MS: "30" }).tickMs).to.equal(30);
    expect(parse(text, {}, { RAFTKV_TICK_MS: " " }).tickMs).to.equal(20);
    expect(parse(text, { tickMs: "40" }, { RAFTKV_TICK_MS: "30" }).tickMs).to.equal(40);
    expect(parse(`${HEAD}witness: true\n`, { witness: false }).witness).to.equal(false);
    expect(parse(`${HEAD}insecure: true\n`, {}, { RAFTKV_INSECURE: "false" }).insecure).to.equal(false);
  });

  it("can be named by RAFTKV_CONFIG, which --config overrides", () => {
    writeFileSync(path, HEAD);
    expect(parseNodeOptions({}, { RAFTKV_CONFIG: path }).name).to.equal("n1");
    expect(parseNodeOptions({ config: path }, { RAFTKV_CONFIG: join(folder, "nope") }).name).to.equal("n1");
    expect(() => parseNodeOptions({}, { RAFTKV_CONFIG: join(folder, "nope") })).to.throw(
      `RAFTKV_CONFIG is "${join(folder, "nope")}", but must be a file that can be read, and that fails with ENOENT`,
    );
  });

  it("accepts the members as a YAML list and sizes with a unit, and may be empty", () => {
    const members = HEAD.replace(
      /initial-cluster.*/,
      "initial-cluster:\n  - n1=127.0.0.1:7501\n  - n2=127.0.0.1:7502",
    );
    expect(parse(members).initialCluster.map(({ name }) => name)).to.deep.equal(["n1", "n2"]);
    expect(parse(`${HEAD}max-value-bytes: 2MiB\n`).maxValueBytes).to.equal(2 * 1024 * 1024);
    expect(() => parse("# nothing yet\n")).to.throw("--name is missing");
  });

  it("in the example of docs/reference/settings.md is valid", () => {
    const docs = readFileSync(new URL("../../../../docs/reference/settings.md", import.meta.url), "utf8");
    const example = docs.split("```yaml\n")[1]?.split("```")[0] ?? "";
    expect(parse(example)).to.include({ name: "n1", auto: true, maxValueBytes: 2 * 1024 * 1024 });
  });

  const wrong: readonly (readonly [string, RegExp])[] = [
    [
      "tick-m: 3",
      /n1\.yaml:7: a key is "tick-m", but must be tick-ms, or another one of advertise-client, .*witness/,
    ],
    ["tickMs: 3", /n1\.yaml:7: a key is "tickMs", but must be tick-ms,/],
    ["--tick-ms: 3", /n1\.yaml:7: a key is "--tick-ms", but must be tick-ms,/],
    ["RAFTKV: 3", /n1\.yaml:7: a key is "RAFTKV", but must be one of/],
    ["config: other.yaml", /a key is "config"/],
    [
      "tick-ms: 0x10",
      /n1\.yaml:7: tick-ms is "0x10", but must be a whole number of milliseconds from 1 to 1000/,
    ],
    ["tick-ms: 1e1", /tick-ms is "1e1"/],
    ["tick-ms: 5000", /tick-ms is "5000", but must be a whole number of milliseconds from 1 to 1000/],
    ["tick-ms: [10]", /tick-ms is .* but must be one value/],
    ["tick-ms:", /tick-ms is .* leave the key out for the default/],
    ["heartbeat-ms: 5", /n1\.yaml:7: heartbeat-ms is "5", but must be at least --tick-ms \(10\)/],
    ["insecure: yes", /insecure is "yes", but must be true or false/],
    ["witness: true", /n1\.yaml:7: witness is "true", but must be false/],
    ["join: true", /n1\.yaml:7: join is "true", but must be given without --init/],
    ["fsm-sync-mode: banana", /n1\.yaml:7: fsm-sync-mode is "banana", allowed are "sync" and "nosync"/],
    ["name: n2", /--config is .*n1\.yaml.*keys must be unique at line 7/],
    ["- x", /--config is .*one map in YAML/],
    ["a: b: c", /--config is .*one map in YAML.*line 7/],
  ];
  for (const [line, message] of wrong) {
    it(`with ${line} is refused, naming file, key and what is allowed`, () => {
      expect(() => parse(`${HEAD}${line}\n`)).to.throw(message);
    });
  }
});

describe("node start --check", () => {
  let folder = "";
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "raftkv-check-"));
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  async function raw(change: RawNodeOptions = {}): Promise<RawNodeOptions> {
    const [client, peer] = await freePorts(2);
    return {
      name: "n1",
      dataDir: join(folder, "data", "n1"),
      init: true,
      listenClient: `127.0.0.1:${client}`,
      listenPeer: `127.0.0.1:${peer}`,
      initialCluster: `n1=127.0.0.1:${peer}`,
      ...change,
    };
  }

  async function failure(given: RawNodeOptions): Promise<string> {
    try {
      await checkStart(given, {});
    } catch (error) {
      return (error as Error).message;
    }
    throw new Error("it was found good");
  }

  it("fails for a quarantined replica", async () => {
    const given = await raw();
    mkdirSync(String(given.dataDir), { recursive: true });
    writeFileSync(join(String(given.dataDir), "quarantine.json"), "{}");
    expect(await failure(given)).to.contain("it must be replaced");
  });

  it("reports each given setting with its source, warns of unknown ones, and creates no file", async () => {
    const report = await checkStart(await raw(), {
      RAFTKV_TICK_MS: "20",
      RAFTKV_TICKMS: "1",
      RAFTKV_SEED: "1",
    });
    expect(report.options.tickMs).to.equal(20);
    expect(report.resumes).to.equal(false);
    expect(report.given).to.deep.include({ option: "tickMs", setting: "RAFTKV_TICK_MS", text: "20" });
    expect(report.given).to.deep.include({ option: "name", setting: "--name", text: "n1" });
    expect(report.remarks).to.deep.equal(["RAFTKV_TICKMS is not a setting, and has no effect"]);
    expect(readdirSync(folder)).to.deep.equal([]);
  });

  it("refuses a directory that cannot be made or written", async () => {
    writeFileSync(join(folder, "file"), "");
    expect(await failure(await raw({ dataDir: join(folder, "file", "n1") }))).to.match(
      /--data-dir .* ENOTDIR/,
    );
    expect(await failure(await raw({ dataDir: join(folder, "file") }))).to.match(/--data-dir .* ENOTDIR/);
    expect(await failure(await raw({ dataDir: "/proc/raftkv" }))).to.match(/--data-dir .*\/proc fails with /);
  });

  it("gives the same error for an unusable directory as a real start, which exits with 2", async function () {
    writeFileSync(join(folder, "file"), "");
    const closed = join(folder, "closed");
    mkdirSync(closed, { mode: 0o500 });
    const left = join(folder, "left", "wal");
    mkdirSync(left, { recursive: true });
    writeFileSync(join(left, "0000000000000001.wal"), "", { mode: 0 });
    for (const path of [folder, join(folder, "left"), left]) chmodSync(path, 0o777);
    for (const [dataDir, why] of [
      [join(folder, "file", "n1"), /file fails with ENOTDIR$/],
      [closed, /making one fails with EACCES$/],
      [join(closed, "n1"), /closed fails with EACCES$/],
      [join(folder, "left"), /opening wal.0000000000000001.wal fails with EACCES$/],
      ["/proc/raftkv/n1", /making one in \/proc fails with /],
    ] as const) {
      const given = await raw({ dataDir });
      const started = asNobody(this, () => startNode(parseNodeOptions(given, {})));
      const error = await started.then(
        () => null,
        (thrown: unknown) => thrown as Error,
      );
      expect(error?.message).to.match(why);
      expect(exitCodeOf(error)).to.equal(2);
      expect(await asNobody(this, () => failure(given))).to.equal(error?.message);
    }
  });

  it("accepts an unreadable lost+found in the log's folder, as on a disk of its own", async function () {
    const dataDir = join(folder, "n1");
    const wal = join(dataDir, "wal");
    mkdirSync(wal, { recursive: true });
    mkdirSync(join(wal, "lost+found"), { mode: 0 });
    for (const path of [folder, dataDir, wal]) chmodSync(path, 0o777);
    const given = await raw({ dataDir });
    expect((await asNobody(this, () => checkStart(given, {}))).resumes).to.equal(false);
  });

  it("refuses data without node.json, and an empty directory without --init", async () => {
    const dataDir = join(folder, "n1");
    mkdirSync(join(dataDir, "groups", "1"), { recursive: true });
    expect(await failure(await raw({ dataDir }))).to.contain("its node.json is missing");
    expect(await failure(await raw({ init: false, initialCluster: undefined }))).to.contain("holds no node");
  });

  it("refuses an address that is not this machine's, and warns of one that is in use", async () => {
    const far = { listenClient: "192.0.2.1:7401", insecure: true };
    expect(await failure(await raw(far))).to.contain("cannot listen on 192.0.2.1:7401");
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    try {
      const listenClient = `127.0.0.1:${(server.address() as AddressInfo).port}`;
      const { remarks } = await checkStart(await raw({ listenClient }), {});
      expect(remarks).to.deep.equal([
        `${listenClient} is in use now: a node that runs there must be stopped first`,
      ]);
    } finally {
      await new Promise((resolve) => server.close(resolve));
    }
  });

  it("warns of a disk that is too full for writes (W12)", async () => {
    const small = { bavail: 1, blocks: 2 ** 30, bsize: 4096 };
    const { remarks } = await checkStart(await raw(), {}, async () => small);
    expect(remarks).to.have.length(1);
    expect(remarks[0]).to.match(
      /^4096 bytes are free in .*: below 83886080 the node refuses writes \(NO_SPACE\)$/,
    );
  });
});
