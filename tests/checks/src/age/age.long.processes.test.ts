import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { curveOf } from "./measures.js";

const PROGRAM = fileURLToPath(new URL("main.js", import.meta.url));

describe("npm run check age", () => {
  it("S20: finds a node's files level under light puts, and under all loads together", function () {
    if (!existsSync("/proc/self/schedstat")) this.skip();
    const directory = temporaryDirectory();
    closeWithTest({ close: () => rmSync(directory, { recursive: true }) });
    const page = join(directory, "age.html");
    const words = [
      PROGRAM,
      "--short",
      "--runs",
      "puts,all",
      "--alone",
      "600",
      "--checkpoints",
      "120",
      "--page",
      page,
    ];
    const { status, stderr, stdout } = spawnSync(process.execPath, words, { encoding: "utf8" });
    expect(status, stdout + stderr).to.equal(0);
    expect(readFileSync(page, "utf8").match(/<polyline/g)).to.have.length(8);
  });

  it("tells a file for each checkpoint from a sawtooth", () => {
    const isLevel = (files: (checkpoints: number) => number): boolean =>
      curveOf(
        "files",
        Array.from({ length: 24 }, (_, at) => ({ files: files(25 * at) })),
      ).isLevel;
    expect([isLevel((count) => 20 + count), isLevel((count) => 20 + (count % 32))]).to.deep.equal([
      false,
      true,
    ]);
  });
});
