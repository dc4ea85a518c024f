import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { pino } from "pino";
import { FindingsLog } from "../../dist/service/findings-log.js";
import { findingLine, findingsOf } from "../../dist/service/findings.js";
import type { NodeStatus } from "../../dist/service/status.js";
import { HEALTHY } from "../support/node-status.js";

const DAY_MS = 86_400_000;

/** Returns the findings, as printed, for a healthy leader and a follower n2 whose status has these changes. */
function linesOf(changes: Partial<NodeStatus>): string[] {
  return findingsOf([HEALTHY, { ...HEALTHY, name: "n2", role: "follower", ...changes }], { nowMs: 0 }).map(
    findingLine,
  );
}

describe("findingsOf", () => {
  it("finds nothing in a healthy cluster", () => {
    expect(linesOf({ lastIndex: 45_000, certificateEnd: { atMs: 7 * DAY_MS, issuer: null } })).to.deep.equal(
      [],
    );
  });

  it("names every member that has a hash alarm", () => {
    const statuses = ["n1", "n2"].map((name) => ({ ...HEALTHY, name, hashAlarm: `${name} sees x` }));
    expect(findingsOf(statuses, { nowMs: 0 }).map(findingLine).join()).to.include(
      "replicas differ: n1 sees x; n2 sees x",
    );
  });

  it("names load beside distance if the leader is slow to reach a majority", () => {
    const near = { ...HEALTHY, name: "n2", role: "follower", voting: true, majorityTripMs: 1 } as const;
    const lines = findingsOf([{ ...HEALTHY, majorityTripMs: 40 }, near], { nowMs: 0 }).map(findingLine);
    expect(lines.join()).to.match(/is busy or far away: it needs 40 ms.*processor.*transfer --to n2/);
  });

  for (const [changes, line] of [
    [{ diskLow: "bytes" }, /^n2 is short of disk space: .*64\.0 MiB.*raftkv admin compact/],
    [
      { diskLow: "inodes", diskFull: true },
      /^n2 has a full disk: its disk is full: few inodes.*other programs/,
    ],
    [{ certificateEnd: { atMs: DAY_MS, issuer: null } }, /within a week.*1970-01-02.*raftkv setup renew/],
    [{ certificateFailing: "it has expired" }, /fails a handshake: it has expired.*Correct/],
    [{ certificateKept: "no CA accepts it" }, /keeps its old certificate: no CA accepts it.*add its CA/],
    [{ certificateEnd: { atMs: 0, issuer: "CN=root" } }, /expired.*CN=root.*Change the CA/],
    [{ diskFull: true }, /leaves it full, add space or replace the member\.$/],
    [{ expiryHeld: true }, /nothing expires or is trimmed until: raftkv admin resume-expiry/],
    [{ lastIndex: 10 }, /^n2 is lagging: it lacks 49,990.*raftkv top/],
  ] as const)
    it(`names the cause and the remedy of ${JSON.stringify(changes)}`, () => {
      expect(linesOf(changes)).to.have.length(1);
      expect(linesOf(changes)[0]).to.match(line);
    });
});

describe("FindingsLog", () => {
  it("logs each finding when it appears, and then once an hour", async () => {
    const logged: string[] = [];
    let [status, minute] = [HEALTHY, 0];
    const log = new FindingsLog(
      async () => status,
      pino({}, { write: (line) => void logged.push(`${minute} ${JSON.parse(line).finding}`) }),
    );
    for (; minute < 64; minute += 1) {
      status = { ...HEALTHY, diskLow: minute >= 2 ? "bytes" : null, expiryHeld: minute >= 5 };
      log.tick(minute * 60_000, (error) => logged.push(String(error)));
      await setImmediate();
    }
    expect(logged).to.deep.equal([
      "2 n1 is short of disk space",
      "5 expiry is suspended",
      "62 n1 is short of disk space",
    ]);
  });
});
