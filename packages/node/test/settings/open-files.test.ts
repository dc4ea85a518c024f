import { expect } from "chai";
import { openFilesMax, withinFiles } from "../../dist/settings/limits/file-limit.js";

describe("the limit on open files (W1, C7)", () => {
  const limits = { connections: 4_096, waitingConnections: 1_024, httpRequests: 256, silenceMs: 7 };
  const proc = (soft: string): string =>
    `Limit  Soft Limit  Hard Limit  Units\nMax open files  ${soft}  20000  files\n`;

  it("openFilesMax returns the soft limit, or null if it is unlimited or unknown", () => {
    expect(openFilesMax(() => proc("1024"))).to.equal(1_024);
    expect(openFilesMax(() => proc("unlimited"))).to.equal(null);
    expect(
      openFilesMax(() => {
        throw new Error("ENOENT");
      }),
    ).to.equal(null);
  });

  it("withinFiles scales the connection limits down, to leave files for the log and the store", () => {
    expect(withinFiles(limits, null)).to.equal(limits);
    expect(withinFiles(limits, 7_000)).to.equal(limits);
    const few = withinFiles(limits, 1_024);
    expect(few.connections + few.waitingConnections + few.httpRequests).to.be.at.most(512);
    expect(few.connections).to.be.above(300);
    expect(few.silenceMs).to.equal(7);
    expect(withinFiles(limits, 64).httpRequests).to.equal(16);
  });
});
