import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { directoryForEachTest, skipWithout } from "@raftkv/kit";
import { expect } from "chai";
import { startCommand } from "../support/process.js";

describe("a command whose lookup is never answered (C25)", () => {
  const directory = directoryForEachTest({ disk: true });

  it("ends at its limit, and names the lookup", async function () {
    skipWithout(this, "sleep");
    // This resolver lasts until it is killed, or until the command has gone.
    const script = "#!/bin/sh\nwhile kill -0 $PPID; do sleep 0.1; done\n";
    writeFileSync(join(directory(), "getent"), script, { mode: 0o755 });
    const env = { PATH: `${directory()}:${process.env["PATH"]}`, RAFTKV_ENDPOINTS: "db1.test:7401" };
    const command = startCommand(["health", "--timeout", "200ms"], directory(), env);
    expect(await command.ended()).to.equal(3);
    expect(command.output()).to.include("no answer to the lookup of db1.test within 200 ms");
    const put = startCommand(["kv", "put", "a", "1", "--timeout", "200ms"], directory(), env);
    expect(await put.ended()).to.equal(3);
    expect(put.output()).to.include("db1.test:7401: no answer to the lookup of db1.test");
  });
});
