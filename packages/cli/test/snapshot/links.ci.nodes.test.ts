import { lstatSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

describe("snapshot save LINK", () => {
  const { cwd, must, run } = commandsOnOneNode();

  it("writes the file that the links lead to, whether or not it exists, and keeps the links", async () => {
    const [link, target] = [join(cwd(), "latest"), join(cwd(), "disk/a.snap")];
    mkdirSync(join(cwd(), "disk"));
    symlinkSync("a.snap", join(cwd(), "disk/next"));
    symlinkSync("disk/next", link);
    await must("snapshot save latest");
    await must("snapshot inspect disk/a.snap");
    writeFileSync(target, "");
    expect((await run(["snapshot", "save", "latest"])).err).to.contain("FILE_EXISTS");
    await must("snapshot save latest --force");
    expect([lstatSync(link).isSymbolicLink(), statSync(target).size > 0]).to.deep.equal([true, true]);
    expect(readdirSync(join(cwd(), "disk"))).to.have.members(["a.snap", "next"]);
  });
});
