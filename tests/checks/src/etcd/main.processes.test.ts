import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { Random, seed } from "@raftkv/kit";
import { Requests } from "./requests.js";

describe("etcd and raftkv beside each other", () => {
  it("both answer random requests alike @ci", function () {
    const check = fileURLToPath(new URL("main.js", import.meta.url));
    const args = [check, "--operations", "200", "--seed", String(seed()), "--grpc-seed", "3"];
    const { error, status, stderr, stdout } = spawnSync(process.execPath, args, {
      encoding: "utf8",
      timeout: this.timeout(),
    });
    if (status === 77) {
      process.stderr.write(stdout);
      this.skip();
    }
    expect(status, `${stdout}${stderr}${error?.message ?? ""}`).to.equal(0);
  });

  it("are asked for a watch only once there is an event that ends it", () => {
    const requests = new Requests(new Random(248_588));
    const watches = (): number =>
      Array.from({ length: 1_000 }, () => requests.next()).filter(({ path }) => path === "watch").length;
    expect(watches()).to.equal(0);
    requests.done({ path: "lease/leases", body: {} }, 2);
    expect(watches()).to.be.above(0);
  });
});
