import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { expect } from "chai";
import { temporaryDirectory } from "./directory.js";
import { closeWithTest } from "./open-things.js";
import { skipWithout } from "./skip.js";
import { until } from "./until.js";

const PROGRAM = `
import { writeFileSync } from "node:fs";
import { temporaryDirectory } from ${JSON.stringify(new URL("directory.js", import.meta.url))};
const directory = temporaryDirectory();
writeFileSync(directory + "/data", "");
process.stdout.write(directory);
process.stdin.resume();
`;

const removing = (path: string) => ({ close: () => rmSync(path, { recursive: true, force: true }) });

describe("a temporary directory", () => {
  it("leaves the memory when its process is killed (needs room in /dev/shm)", async function () {
    skipWithout(this, "rm");
    const child = spawn(process.execPath, ["--input-type=module", "--eval", PROGRAM]);
    closeWithTest({ close: () => child.kill("SIGKILL") });
    const directory = String((await once(child.stdout, "data"))[0]);
    closeWithTest(removing(directory));
    if (!directory.includes("/shm/")) this.skip();

    expect(existsSync(directory)).to.equal(true);
    child.kill("SIGKILL");
    await until("it is gone", () => !existsSync(directory));
  });

  it("is not in memory for a test that asks for a disk", () => {
    const directory = temporaryDirectory({ disk: true });
    closeWithTest(removing(directory));
    expect(directory).not.to.include("/shm/");
  });
});
