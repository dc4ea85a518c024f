import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT, bundle } from "@raftkv/kit/sim";
import { expect } from "chai";

describe("the shipped bundles", () => {
  it("have none of the simulator's marks, and no other call of it", async () => {
    const { marks } = await bundle();
    expect(marks).to.have.length.above(100);
    for (const name of ["cli", "client", "server"]) {
      const folder = join(ROOT, "packages", name, "dist/bundle");
      const files = readdirSync(folder).filter((file) => file.endsWith("js"));
      const code = files.map((file) => readFileSync(join(folder, file), "utf8")).join("\n");
      const found = ["simulator", "tunable(", ...marks.map((mark) => `"${mark}"`)].filter((text) =>
        code.includes(text),
      );
      expect([files.length > 0, found], name).to.deep.equal([true, []]);
    }
  });
});
