import { execFileSync } from "node:child_process";
import { expect } from "chai";

describe("freePorts", () => {
  it("gives distinct ports to a process that can claim no block", () => {
    // The sockets are faked, because taking all blocks would disturb the other tests.
    const source = `const { prototype } = (await import("node:net")).Server, { listen } = prototype;
      prototype.listen = function (at, then) {
        return at.port === 0 ? listen.call(this, at, then) : this.emit("error", new Error("EADDRINUSE"));
      };
      const { freePorts } = await import("${new URL("../../dist/testing/free-ports.js", import.meta.url).href}");
      console.log(String(new Set(await freePorts(6)).size));`;
    expect(String(execFileSync(process.execPath, ["--input-type=module", "--eval", source]))).to.equal("6\n");
  });
});
