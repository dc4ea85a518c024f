import { expect } from "chai";
import {
  ConfigurationError,
  NUMERIC_SETTINGS,
  environmentNameOf,
  formatHostPort,
  isLoopback,
  isWildcard,
  parseHostPort,
  parseNodeOptions,
} from "@raftkv/node";
import type { NumericName, NodeOptions, RawNodeOptions } from "@raftkv/node";
import { MEMBERS_MAX } from "@raftkv/protocol";
import { wordForDefault } from "../support/numeric-settings.js";

const RAW: RawNodeOptions = {
  name: "n1",
  dataDir: "/tmp/raftkv-n1",
  init: true,
  listenClient: "127.0.0.1:7401",
  listenPeer: "127.0.0.1:7501",
  initialCluster: "n1=127.0.0.1:7501,n2=127.0.0.1:7502,n3=127.0.0.1:7503",
};

/** Returns an --initial-cluster with `count` members, from n1 on. */
const members = (count: number): string =>
  Array.from({ length: count }, (_, at) => `n${at + 1}=127.0.0.1:${7501 + at}`).join(",");

function parse(change: RawNodeOptions = {}, env: Record<string, string> = {}): NodeOptions {
  return parseNodeOptions({ ...RAW, ...change }, env);
}

function failureOf(change: RawNodeOptions, env: Record<string, string> = {}): ConfigurationError {
  try {
    parse(change, env);
  } catch (error) {
    if (error instanceof ConfigurationError) return error;
    throw error;
  }
  throw new Error("it was accepted");
}

describe("parseNodeOptions", () => {
  it("fills in the defaults if only the required options are given", () => {
    const options = parse();
    expect(options).to.include({
      name: "n1",
      dataDir: "/tmp/raftkv-n1",
      start: "init",
      fsmSyncMode: "nosync",
    });
    expect(options).to.include({ insecure: false, logLevel: "info", tickMs: 10, heartbeatMs: 50 });
    expect(options).to.include({
      electionTimeoutMs: 500,
      walSegmentBytes: 16 * 1024 * 1024,
      walSealAfterMs: 100,
    });
    expect(options).to.include({
      appendInflightBytes: 128 * 1024 * 1024,
      maxKeyBytes: 65_536,
      maxValueBytes: 1_572_864,
    });
    expect(options.advertiseClient).to.deep.equal(options.listenClient);
    expect(options.advertisePeer).to.deep.equal({ host: "127.0.0.1", port: 7501 });
    expect(options.initialCluster.map(({ name, port }) => [name, port])).to.deep.equal([
      ["n1", 7501],
      ["n2", 7502],
      ["n3", 7503],
    ]);
  });

  it("accepts several spellings of off for etcdApi, and refuses a typo", () => {
    expect(parse().etcdApi).to.equal("on");
    for (const etcdApi of ["off", " OFF", false, "0"]) expect(parse({ etcdApi }).etcdApi).to.equal("off");
    expect(failureOf({ etcdApi: "of" }).allowed).to.equal("on or off");
  });

  it("accepts several spellings of on, and of a read-only console", () => {
    for (const etcdApi of ["on", " ON", true, "1"]) expect(parse({ etcdApi }).etcdApi).to.equal("on");
    for (const console of ["read-only", " ReadOnly "])
      expect(parse({ console }).console).to.equal("read-only");
    expect(parse({ console: "on" }).console).to.equal("on");
  });

  it("accepts settings that exactly meet the constraints between them", () => {
    expect(parse({ tickMs: "50", heartbeatMs: "50" }).heartbeatMs).to.equal(50);
    expect(parse({ heartbeatMs: "50", electionTimeoutMs: "150" }).electionTimeoutMs).to.equal(150);
    expect(parse({ minTtlMs: "5000", maxTtlMs: "5000" }).maxTtlMs).to.equal(5_000);
  });

  it("takes a frame only if it fits the largest put and a sixteenth", () => {
    const { maxKeyBytes, maxValueBytes } = parse();
    const leastFrameBytes = ((maxKeyBytes + maxValueBytes) * 17) / 16;
    expect(parse({ maxFrameBytes: String(leastFrameBytes) }).maxValueBytes).to.equal(maxValueBytes);
    expect(() => parse({ maxFrameBytes: String(leastFrameBytes - 1) })).to.throw("--max-value-bytes");
  });

  it("has a metrics address only if one is given", () => {
    expect(parse()).not.to.have.property("listenMetrics");
    const { listenMetrics } = parse({ listenMetrics: "127.0.0.1:7601" });
    expect(listenMetrics).to.deep.equal({ host: "127.0.0.1", port: 7601 });
  });

  it("lets the member list decide how a node with --auto starts, unless a flag does", () => {
    const auto = { auto: true, init: undefined };
    expect(parse(auto).start).to.equal("init");
    expect(parse({ ...auto, name: "unlisted" }).start).to.equal("join");
    expect(parse({ ...auto, join: true }).start).to.equal("join");
    expect(failureOf({ ...auto, initialCluster: undefined }).setting).to.equal("--initial-cluster");
  });

  it("makes the data directory absolute, since the working directory may change", () => {
    expect(parse({ dataDir: "data/n1" }).dataDir).to.equal(`${process.cwd()}/data/n1`);
  });

  it("accepts MEMBERS_MAX members (C7)", () => {
    expect(parse({ initialCluster: members(MEMBERS_MAX) }).initialCluster.length).to.equal(MEMBERS_MAX);
  });

  for (const required of ["name", "dataDir", "listenClient", "listenPeer", "initialCluster"] as const) {
    it(`names ${required} when it is missing`, () => {
      const failure = failureOf({ [required]: undefined });
      expect(failure.code).to.equal("BAD_CONFIGURATION");
      expect(failure.setting).to.equal(
        `--${required.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`,
      );
      expect(failure.value).to.equal(null);
      expect(failure.message).to.contain("is missing");
    });
  }

  /** Each row has the wrong options, the flag that the error blames, and a pattern for its message. */
  const wrong: readonly (readonly [RawNodeOptions, string, RegExp])[] = [
    [{ name: "" }, "--name", /1 to 64/],
    [{ name: "a b" }, "--name", /letters/],
    [{ name: "x".repeat(65) }, "--name", /1 to 64/],
    [{ dataDir: "" }, "--data-dir", /directory/],
    [{ listenClient: "7401" }, "--listen-client", /HOST:PORT/],
    [{ listenClient: "127.0.0.1:0" }, "--listen-client", /1 to 65535/],
    [{ listenClient: "127.0.0.1:65536" }, "--listen-client", /1 to 65535/],
    [{ listenPeer: "127.0.0.1:7401" }, "--listen-peer", /another address than --listen-client/],
    [{ initialCluster: "n1" }, "--initial-cluster", /NAME=HOST:PORT/],
    [{ initialCluster: "n1=127.0.0.1:7501,n 2=127.0.0.1:7502" }, "--initial-cluster", /NAME=HOST:PORT/],
    [{ initialCluster: "n1=127.0.0.1:7501,n1=127.0.0.1:7502" }, "--initial-cluster", /each name/],
    [{ initialCluster: "n1=127.0.0.1:7501,n2=127.0.0.1:7501" }, "--initial-cluster", /each address once/],
    [{ initialCluster: "n1=127.0.0.1:7501,n2=0.0.0.0:7502" }, "--initial-cluster", /none of them 0\.0\.0\.0/],
    [{ initialCluster: members(MEMBERS_MAX + 1) }, "--initial-cluster", /at most 32 members/],
    [{ initialCluster: "n2=127.0.0.1:7502" }, "--initial-cluster", /n1=127\.0\.0\.1:7501/],
    [{ initialCluster: "n1=127.0.0.1:7509" }, "--initial-cluster", /n1=127\.0\.0\.1:7501/],
    [{ join: true }, "--join", /without --init/],
    [{ witness: true }, "--witness", /false, as in the entry of n1 .* does not end with \/witness/],
    [
      { initialCluster: "n1=127.0.0.1:7501/witness,n2=127.0.0.1:7502,n3=127.0.0.1:7503" },
      "--witness",
      /true, as in the entry of n1 .* ends with \/witness/,
    ],
    [
      { initialCluster: "n1=127.0.0.1:7501,n2=127.0.0.1:7502/witness" },
      "--initial-cluster",
      /fewer than half/,
    ],
    [{ initialCluster: "n1=127.0.0.1:7501,n2=127.0.0.1:7502/learner" }, "--initial-cluster", /\/witness/],
    [{ logLevel: "loud" }, "--log-level", /trace, debug, info/],
    [{ tickMs: "ten" }, "--tick-ms", /whole number of milliseconds from 1 to 1000/],
    [{ tickMs: "0" }, "--tick-ms", /from 1/],
    [{ tickMs: "1.5" }, "--tick-ms", /whole number/],
    [{ tickMs: "2s" }, "--tick-ms", /from 1 to 1000, or such a time in ms, s, m, h or d/],
    [{ historyKeepMs: "1w" }, "--history-keep-ms", /ms, s, m, h or d/],
    [{ historyKeepMs: "0.1ms" }, "--history-keep-ms", /whole number/],
    [{ historyKeepMs: "" }, "--history-keep-ms", /whole number/],
    [{ etcdMinTtlSeconds: "1500ms" }, "--etcd-min-ttl-seconds", /whole number of seconds/],
    [{ maxStreams: "1h" }, "--max-streams", /whole number from/],
    [{ maxKeyBytes: "64XB" }, "--max-key-bytes", /KiB, MiB and GiB/],
    [{ heartbeatMs: "5" }, "--heartbeat-ms", /at least --tick-ms \(10\)/],
    [{ electionTimeoutMs: "149" }, "--election-timeout-ms", /at least three times --heartbeat-ms \(50\)/],
    [{ maxFrameBytes: "1MiB" }, "--max-frame-bytes", /--max-key-bytes plus --max-value-bytes/],
  ];
  for (const [change, setting, allowed] of wrong) {
    it(`refuses ${JSON.stringify(change)}, naming the flag, the value and what is allowed`, () => {
      const failure = failureOf(change);
      expect(failure.setting).to.equal(setting);
      expect(failure.message).to.match(allowed);
      if (failure.value !== null) expect(failure.message).to.contain(`"${failure.value}"`);
    });
  }

  it("prefers a flag to its variable, and blames whichever gave a wrong value", () => {
    expect(parse({ tickMs: "20" }, { RAFTKV_TICK_MS: "30" }).tickMs).to.equal(20);
    expect(parse({}, { RAFTKV_TICK_MS: "30" }).tickMs).to.equal(30);
    expect(parse({}, { RAFTKV_TICK_MS: " " }).tickMs).to.equal(10);
    expect(failureOf({}, { RAFTKV_TICK_MS: "x" }).setting).to.equal("RAFTKV_TICK_MS");
    expect(failureOf({}, { RAFTKV_HEARTBEAT_MS: "1" }).setting).to.equal("RAFTKV_HEARTBEAT_MS");
    expect(failureOf({ heartbeatMs: "1" }).setting).to.equal("--heartbeat-ms");
    expect(parse({ init: undefined }, { RAFTKV_JOIN: "true" }).start).to.equal("join");
    expect(failureOf({ init: undefined }, { RAFTKV_JOIN: "yes" }).setting).to.equal("RAFTKV_JOIN");
  });

  for (const name of Object.keys(NUMERIC_SETTINGS) as NumericName[]) {
    it(`reads ${environmentNameOf(name)} as ${name}, and refuses values outside its range`, () => {
      const knob = NUMERIC_SETTINGS[name];
      const below = { [environmentNameOf(name)]: String(knob.min - 1) };
      const above = { [environmentNameOf(name)]: String(knob.max + 1) };
      expect(failureOf({}, below).setting).to.equal(environmentNameOf(name));
      expect(failureOf({}, above).setting).to.equal(environmentNameOf(name));
      const usual = wordForDefault(knob) ?? String(knob.default);
      expect(parse({}, { [environmentNameOf(name)]: usual })[name]).to.equal(knob.default);
    });
  }

  it("accepts --witness if the member list agrees (R24)", () => {
    const initialCluster = "n1=127.0.0.1:7501/witness,n2=127.0.0.1:7502,n3=127.0.0.1:7503";
    const options = parse({ witness: true, initialCluster });
    expect(options.witness).to.equal(true);
    expect(options.initialCluster.map(({ witness }) => witness)).to.deep.equal([true, false, false]);
    expect(parse().witness).to.equal(false);
  });

  it("reads sizes with a unit", () => {
    expect(parse({ walSegmentBytes: "16KiB" }).walSegmentBytes).to.equal(16 * 1024);
    expect(parse({ appendInflightBytes: "2gib" }).appendInflightBytes).to.equal(2 * 1024 ** 3);
  });

  it("needs no member list to resume (R25)", () => {
    const options = parse({ init: undefined, initialCluster: undefined });
    expect(options.start).to.equal("resume");
    expect(options.initialCluster).to.deep.equal([]);
  });
});

describe("FSM_SYNC_MODE", () => {
  it("is nosync by default, and read trimmed and without regard to case", () => {
    expect(parse().fsmSyncMode).to.equal("nosync");
    expect(parse({}, { FSM_SYNC_MODE: " NoSync " }).fsmSyncMode).to.equal("nosync");
    expect(parse({}, { FSM_SYNC_MODE: "SYNC" }).fsmSyncMode).to.equal("sync");
    expect(parse({ fsmSyncMode: "sync" }, { FSM_SYNC_MODE: "nosync" }).fsmSyncMode).to.equal("sync");
  });

  it("is refused with any other value, before the other options are checked", () => {
    expect(() => parseNodeOptions({}, { FSM_SYNC_MODE: "banana" }))
      .to.throw(/banana.*\bsync\b.*\bnosync\b|\bsync\b.*\bnosync\b.*banana/)
      .with.property("code", "BAD_FSM_SYNC_MODE");
  });
});

describe("listening (C9)", () => {
  for (const address of ["127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "localhost:1"]) {
    it(`is allowed on ${address}`, () => {
      expect(formatHostPort(parse({ listenClient: address }).listenClient)).to.equal(address);
    });
  }

  for (const address of [
    "0.0.0.0:7401",
    "[::]:7401",
    "10.0.0.1:7401",
    "example.org:7401",
    "127.0.0.1.example.org:7401",
  ]) {
    it(`on ${address} needs --insecure, and the error says so`, () => {
      expect(failureOf({ listenClient: address }).message).to.contain("--insecure");
      expect(failureOf({ listenPeer: address }).message).to.contain("--insecure");
      const options = parse({ listenClient: address, advertiseClient: "10.0.0.1:7401", insecure: true });
      expect(formatHostPort(options.listenClient)).to.equal(address);
    });
  }

  it("on 0.0.0.0 needs --advertise-client", () => {
    const failure = failureOf({ listenClient: "0.0.0.0:7401", insecure: true });
    expect(failure.setting).to.equal("--advertise-client");
    expect(failure.message).to.contain("others can connect to");
  });
});

describe("parseHostPort and its helpers", () => {
  for (const text of ["127.0.0.1:7401", "[::1]:7401", "localhost:1", "a-b.example.org:65535"]) {
    it(`reads ${text} and writes it again`, () => {
      const address = parseHostPort(text);
      expect(address === null ? null : formatHostPort(address)).to.equal(text);
    });
  }

  const refused = [
    "",
    ":1",
    "a:",
    "a",
    "a:b",
    "a:0",
    "a:65536",
    "a:000001",
    "::1:7401",
    "[::1]",
    "[a]:1",
    "300.1.1.1:1",
    "raftkv.1:1",
    "a b:1",
    "a:1:2",
    "-a:1",
  ];
  for (const text of refused) {
    it(`refuses "${text}"`, () => {
      expect(parseHostPort(text)).to.equal(null);
    });
  }

  it("recognizes loopback and wildcard addresses", () => {
    expect(["127.0.0.1", "::1", "LOCALHOST"].map(isLoopback)).to.deep.equal([true, true, true]);
    expect(["128.0.0.1", "::2", "localhost.example.org"].map(isLoopback)).to.deep.equal([
      false,
      false,
      false,
    ]);
    expect(["0.0.0.0", "::", "0:0:0:0:0:0:0:0", "127.0.0.1", "::1"].map(isWildcard)).to.deep.equal([
      true,
      true,
      true,
      false,
      false,
    ]);
  });
});
