// The ledger counts requests by author: a client's user, name and address. Each connection has a `Meter`.
import { expect } from "chai";
import { Login } from "../../dist/auth/login.js";
import { LoadLedger, Meter } from "../../dist/service/vitals/load-ledger.js";

const LOGIN = new Login("10.0.0.7", 0);
const [WRITE, READ] = [true, false];
const REQUEST_BYTES = 10;

describe("LoadLedger", () => {
  const meterOf = (ledger: LoadLedger, name: string): Meter => new Meter(ledger, `10.0.0.7 ${name}`);
  const writesOf = (ledger: LoadLedger, name: string | null) =>
    ledger.list().find((load) => load.name === name)?.writes;

  it("looks a connection's author up once for many requests, and adds up the author's connections", () => {
    let lookups = 0;
    const ledger = new LoadLedger("n1", () => {
      lookups += 1;
      return null;
    });
    for (const meter of [meterOf(ledger, "shop"), meterOf(ledger, "shop")]) {
      for (let at = 0; at < 30; at++) meter.of(LOGIN).request(WRITE, REQUEST_BYTES);
      for (let at = 0; at < 70; at++) meter.of(LOGIN).request(READ, REQUEST_BYTES);
    }
    expect(lookups).to.equal(2);
    expect(ledger.list()).to.deep.equal([
      {
        member: "n1",
        user: null,
        name: "shop",
        address: "10.0.0.7",
        reads: 2 * 70,
        writes: 2 * 30,
        bytesIn: 2 * 100 * REQUEST_BYTES,
        bytesOut: 0,
      },
    ]);
  });

  it("tells processes with the default name apart among 200 authors, and makes room by forgetting the idle ones", () => {
    const ledger = new LoadLedger("n1", () => null);
    const writeAs = (name: string) => meterOf(ledger, name).of(LOGIN).request(WRITE);
    writeAs("shop");
    for (let pid = 1; pid <= 5_000; pid++) writeAs(`raftkv-client-${pid}`);
    expect(ledger.list()).to.have.length(200 + 1);
    expect(writesOf(ledger, "raftkv-client")).to.equal(5_000 - 199);

    for (let round = 0; round < 8; round++) ledger.tick(round * 10_000);
    writeAs("raftkv-client-7777");
    expect(ledger.list().map(({ name }) => name)).to.deep.equal([
      "shop",
      "raftkv-client",
      "raftkv-client-7777",
    ]);
  });

  it("counts authors beyond 1,000 under the name null, until idle authors are evicted", () => {
    const ledger = new LoadLedger("n1", () => null);
    const [busy, late] = [meterOf(ledger, "busy"), meterOf(ledger, "late")];
    const writeOn = (meter: Meter) => meter.of(LOGIN).request(WRITE);

    // "busy" and 999 jobs fill the ledger, which leaves five jobs for the entry without a name.
    writeOn(busy);
    for (let at = 0; at < 999 + 5; at++) writeOn(meterOf(ledger, `job ${at}`));
    expect(ledger.list()).to.have.length(1_000 + 1);
    expect(writesOf(ledger, null)).to.equal(5);

    // The idle jobs are evicted in the seventh round, so "late" has no entry for its first six writes.
    for (let round = 1; round <= 8; round++) {
      ledger.tick(round * 10_000);
      writeOn(busy);
      writeOn(late);
    }
    expect(writesOf(ledger, "busy")).to.equal(1 + 8);
    expect(writesOf(ledger, null)).to.equal(5 + 6);
    expect(writesOf(ledger, "late")).to.equal(8 - 6);
    expect(writesOf(ledger, "job 0")).to.equal(undefined);
  });
});
