import { chaos, example, onlyOnLinux, service } from "../support/chaos.js";

describe("raftkv chaos", () => {
  onlyOnLinux();

  for (const name of ["lock", "lease", "job", "retry", "stale-read", "watch"])
    it(`exposes the careless ${name} example with one of two seeds, and passes the mended one`, async () => {
      const args = example(name);
      const exposed = (more: string[]) =>
        chaos([...more, ...args, "careless"]).ends(1, /^FAIL: the program failed/m);
      await Promise.all([exposed([]).catch(() => exposed(["--seed=2"])), chaos(args).ends(0, /^PASS: /m)]);
    });

  it("exposes the service that makes two writes, and passes the mended one", async () => {
    await Promise.all([
      chaos([...service(), "careless"]).ends(1, /^FAIL: the program failed: the check/m),
      chaos(service()).ends(0, /^PASS: the check exited with 0/m),
    ]);
  });
});
