import { expect } from "chai";
import { KeptBytes } from "../../dist/scheduling/kept-bytes.js";
import type { KeptAccount } from "../../dist/scheduling/kept-bytes.js";

// `KeptBytes` limits the memory that requests in progress and watches occupy. Each client has an account, which `take`
// charges and `give` refunds.

// Asserts that the account has room for exactly this many more bytes.
function expectRoom(account: KeptAccount, bytes: number): void {
  expect(account.whyNoRoom(bytes)).to.equal(null);
  expect(account.whyNoRoom(bytes + 1)).to.include("--max-kept-bytes");
}

describe("KeptBytes (C7)", () => {
  it("counts only requests of more than 1,024 bytes", () => {
    const all = new KeptBytes(2_000_000);
    const account = all.account();
    for (const bytes of [1_024, 1_025]) account.take(bytes);
    expect(all.bytes).to.equal(1_025);
    for (const bytes of [1_024, 1_025]) account.give(bytes);
    expect(all.bytes).to.equal(0);
  });

  it("gives a client half of the limit, and small requests beyond that", () => {
    const account = new KeptBytes(2_000_001).account();
    account.take(400_000);
    expectRoom(account, 600_000);
    account.take(600_000);
    expectRoom(account, 1_024);
  });

  it("gives a client what the others have left, but at least 256 KiB", () => {
    const all = new KeptBytes(2_000_000);
    for (const bytes of [800_000, 700_000]) all.account().take(bytes);
    expectRoom(all.account(), 500_000);
    all.account().take(500_000);
    expectRoom(all.account(), 256 * 1024);
  });
});
