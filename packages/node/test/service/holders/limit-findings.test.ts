import { expect } from "chai";
import { limitFindings } from "../../../dist/service/holders/limit-findings.js";

const FULL = { kind: "leases", used: 300, limit: 300, holder: "shop" } as const;
const findingOf = (near: { held: number; unowned?: number }) =>
  limitFindings([{ name: "n1", nearLimits: [{ ...FULL, ...near }] }])[0];

describe("the finding that leases run out (F18)", () => {
  it("advises to stop the leak, and then to revoke by owner", () => {
    expect(findingOf({ held: 295 })?.advice).to.match(/^Stop the program.*lease revoke --owner/);
  });

  it("does not advise to revoke an owner's leases if most have no owner", () => {
    const finding = findingOf({ held: 8, unowned: 292 });
    expect(finding?.reason).to.match(/292 .* no owner/);
    expect(finding?.advice).to.contain("lease revoke ID").and.not.contain("--owner");
  });
});
