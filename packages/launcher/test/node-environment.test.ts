import { readFileSync } from "node:fs";
import { expect } from "chai";
import { tuning, withLogStyle } from "../dist/cluster/node-environment.js";

const ALLOCATOR = "glibc.malloc.mmap_threshold=1048576:glibc.malloc.trim_threshold=4194304";

describe("The environment of a node's process", () => {
  it("tuning adds GLIBC_TUNABLES to the existing variables", () => {
    expect(tuning({ PATH: "/bin" }).env).to.deep.equal({ PATH: "/bin", GLIBC_TUNABLES: ALLOCATOR });
  });

  it("tuning lets the user's GLIBC_TUNABLES and NODE_OPTIONS take precedence", () => {
    const own = { GLIBC_TUNABLES: "glibc.malloc.hugetlb=0" };
    expect(tuning(own).env).to.deep.equal({
      GLIBC_TUNABLES: `${ALLOCATOR}:glibc.malloc.hugetlb=0`,
    });
    expect(tuning({ NODE_OPTIONS: "--max_semi_space_size=64" }).options).to.deep.equal(["--v8-pool-size=1"]);
  });

  it("withLogStyle selects text only if a person reads the log and no style was chosen", () => {
    const env = { RAFTKV_CONFIG: "n.yaml" };
    expect(withLogStyle(env, { logStyle: "auto" }, "person")).to.deep.equal({
      ...env,
      RAFTKV_LOG_STYLE: "text",
    });
    expect(withLogStyle(env, { logStyle: "auto" }, "program")).to.deep.equal(env);
    expect(withLogStyle(env, { logStyle: "json" }, "person")).to.deep.equal(env);
  });

  it("the systemd unit repeats the tuning, for Node.js 20", () => {
    const text = readFileSync(new URL("../../../contrib/systemd/raftkv@.service", import.meta.url), "utf8");
    expect(text).to.include(`GLIBC_TUNABLES=${ALLOCATOR}\n`);
    expect(text).to.include(`NODE_OPTIONS=${tuning({}).options.join(" ")}"`);
  });
});
