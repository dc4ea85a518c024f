// The ledger counts requests by author: a client's user, name and address. Each connection has a `Meter`, and
// `request(true)` counts a write.
import { expect } from "chai";
import { Login } from "../../dist/auth/login.js";
import { LoadLedger, Meter } from "../../dist/service/vitals/load-ledger.js";

const LOGIN = new Login("10.0.0.7", 0);

describe("LoadLedger", () => {
  const meterOf = (ledger: LoadLedger, name: string): Meter => new Meter(ledger, `10.0.0.7 ${name}`);
  const writesOf = (ledger: LoadLedger, name: string | null) =>
    ledger.list().find((load) => load.name === name)?.writes;

  it("looks a connection's author up once for many requests, and adds up the author's connections", () => {
    let lookups = 0;
    const ledger = new LoadLedger("n1", () => ((lookups += 1), null));
    for (const meter of [meterOf(ledger, "shop"), meterOf(ledger, "shop")])
      for (let at = 0; at < 100; at++) meter.of(LOGIN).request(at < 30, 10);
    expect(lookups).to.equal(2);
    expect(ledger.list()).to.deep.equal([
      {
        member: "n1",
        user: null,
        name: "shop",
        address: "10.0.0.7",
        reads: 140,
        writes: 60,
        bytesIn: 2_000,
        bytesOut: 0,
      },
    ]);
  });

  it("counts authors beyond 1,000 under the name null, until idle authors are evicted", () => {
    const ledger = new LoadLedger("n1", () => null);
    const [busy, late] = [meterOf(ledger, "busy"), meterOf(ledger, "late")];
    busy.of(LOGIN).request(true);
    for (let at = 0; at < 1_004; at++) meterOf(ledger, `job ${at}`).of(LOGIN).request(true);
    expect([ledger.list().length, writesOf(ledger, null)]).to.deep.equal([1_001, 5]);
    for (let round = 1; round <= 8; round++) {
      ledger.tick(round * 10_000);
      for (const meter of [busy, late]) meter.of(LOGIN).request(true);
    }
    expect(["busy", "late", null, "job 0"].map((name) => writesOf(ledger, name))).to.deep.equal([
      9,
      2,
      11,
      undefined,
    ]);
  });
});
