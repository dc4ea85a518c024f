import { expect } from "chai";
import { ConfigurationError, NUMERIC_SETTINGS, environmentNameOf, parseNodeOptions } from "@raftkv/node";
import type { NumericName } from "@raftkv/node";
import { withDefaults } from "../../dist/settings/given-options.js";

const BASE = { name: "n1", dataDir: "data", listenClient: "127.0.0.1:7401", listenPeer: "127.0.0.1:7501" };

describe("every setting that is a duration", () => {
  it("accepts a unit in a flag, in a variable and in an option of startNode", () => {
    const plain = parseNodeOptions(BASE, {});
    for (const name of Object.keys(NUMERIC_SETTINGS) as NumericName[]) {
      if (!/(?<!Per)(Ms|Seconds?)$/.test(name)) continue;
      const text = `${plain[name]}${name.endsWith("Ms") ? "ms" : "s"}`;
      const given = {
        ...plain,
        isHeartbeatGiven: name === "heartbeatMs",
        isBackupKeepGiven: name === "backupKeepMs",
      };
      expect(parseNodeOptions({ ...BASE, [name]: text }, {}), name).to.deep.equal(given);
      expect(parseNodeOptions(BASE, { [environmentNameOf(name)]: text }), name).to.deep.equal(given);
      expect(withDefaults({ ...plain, [name]: text }), name).to.deep.equal(plain);
    }
  });

  it("is converted to the setting's own unit, which also applies to a bare number", () => {
    const given = { historyKeepMs: "7d", ticketTtlMs: "1h30m", etcdMinTtlSeconds: "1m", tickMs: "5" };
    const wanted = { historyKeepMs: 604_800_000, ticketTtlMs: 5_400_000, etcdMinTtlSeconds: 60, tickMs: 5 };
    expect(parseNodeOptions({ ...BASE, ...given }, {})).to.include(wanted);
    expect(withDefaults({ ...parseNodeOptions(BASE, {}), ...given })).to.include(wanted);
  });

  it("is refused by startNode if it is malformed", () => {
    const options = { ...parseNodeOptions(BASE, {}), historyKeepMs: "an hour" };
    expect(() => withDefaults(options)).to.throw(ConfigurationError, /historyKeepMs is "an hour"/);
  });
});

describe("historyKeepMs", () => {
  const auto = { ...BASE, auto: true, initialCluster: "n1=127.0.0.1:7501" };

  it("defaults to an hour with --auto, and to no limit without it", () => {
    expect(parseNodeOptions(auto, {}).historyKeepMs).to.equal(3_600_000);
    expect(parseNodeOptions(BASE, {}).historyKeepMs).to.equal(0);
  });

  it("means no limit if it is 0 or forever, even with --auto", () => {
    for (const historyKeepMs of [0, "0", "forever"])
      expect(withDefaults(parseNodeOptions({ ...auto, historyKeepMs }, {})).historyKeepMs).to.equal(0);
  });
});
