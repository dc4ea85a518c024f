import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect } from "chai";
import { skipWithout, until } from "../../tests/kit/dist/index.js";
import { signalGroup } from "../child.mjs";
import { fromPs, identityOf, isRunning } from "./processes.mjs";

describe("the holder of a checkout's lock", () => {
  before(function () {
    skipWithout(this, "sleep");
  });

  it("is not a later process with its pid", () => {
    expect(isRunning(identityOf(process.pid), { asGroup: false })).to.equal(true);
    expect(isRunning(`${process.pid}-1`, { asGroup: true })).to.equal(false);
  });

  it("has ended once it is killed, although nobody reaps it", async () => {
    const parent = spawn("sh", ["-c", "sleep 600 & echo $!; exec sleep 600"], { detached: true });
    try {
      const pid = Number(String(await once(parent.stdout, "data")));
      const identity = identityOf(pid);
      process.kill(pid, "SIGKILL");
      await until("it counts as ended", () => !isRunning(identity, { asGroup: false }));
    } finally {
      signalGroup(parent.pid, "SIGKILL");
    }
  });

  it("lives on in its children, if it leads a group", async () => {
    const leader = spawn("sh", ["-c", "sleep 600 & echo; wait"], { detached: true });
    const identity = identityOf(leader.pid);
    try {
      await once(leader.stdout, "data");
      leader.kill("SIGKILL");
      await once(leader, "exit");
      expect([false, true].map((asGroup) => isRunning(identity, { asGroup }))).to.deep.equal([false, true]);
    } finally {
      signalGroup(leader.pid, "SIGKILL");
    }
    await until("the group has ended", () => !isRunning(identity, { asGroup: true }));
  });

  it("is found by ps where there is no /proc", function () {
    const all = fromPs(null);
    if (all.length === 0) this.skip();
    expect(fromPs(process.pid)).to.deep.equal(all.filter(({ pid }) => pid === process.pid));
    expect(fromPs(process.pid)[0]).to.include({ pid: process.pid, hasEnded: false });
  });
});
