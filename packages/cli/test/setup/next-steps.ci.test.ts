import { readFileSync } from "node:fs";
import { expect } from "chai";
import { temporaryDirectory } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";

// Runs a `raftkv setup` command line, and returns the steps that it tells the operator to take next.
async function nextSteps(line: string, cwd: string, env = {}): Promise<string[]> {
  const { code, err, out } = await raftkv([...line.split(" "), "--json"], { cwd, env });
  expect(code, err).to.equal(0);
  return (JSON.parse(String(out)) as { next: string[] }).next;
}

describe("the next steps of raftkv setup", () => {
  it("are those of kubernetes.md for the certificate that pods share", async () => {
    const page = readFileSync(new URL("../../../../docs/kubernetes.md", import.meta.url), "utf8");
    const unwrapped = page.replaceAll(/\\\n +/g, "");
    const cwd = temporaryDirectory();
    const install = await nextSteps("setup members=raftkv.raftkv.svc --backup-to s3://acme/shop", cwd);
    expect(unwrapped).to.contain(["```sh", ...install, "```"].join("\n"));
    const renewal = await nextSteps("setup renew", cwd);
    expect(unwrapped).to.contain(["raftkv setup renew", ...renewal, "```"].join("\n"));
  });

  it("unset RAFTKV_ENDPOINTS before they name the client folder, but only if it is set", async () => {
    const line = "setup a=a.test";
    const steps = await nextSteps(line, temporaryDirectory(), { RAFTKV_ENDPOINTS: "other.test:7401" });
    expect(steps.at(-2)).to.equal("unset RAFTKV_ENDPOINTS");
    expect(steps.at(-1)).to.contain("export RAFTKV_CLIENT_DIR=");
    expect((await nextSteps(line, temporaryDirectory())).join()).not.to.contain("unset");
  });

  it("set another namespace in the manifests, and name no credentials for a directory", async () => {
    const steps = await nextSteps("setup members=raftkv.prod.svc --backup-to backups", temporaryDirectory());
    expect(steps[0]).to.contain("namespace: prod");
    expect(steps.join()).not.to.contain("backup.env");
  });

  it("copy the certificates again when those of embedded nodes are renewed", async () => {
    const cwd = temporaryDirectory();
    const first = await nextSteps("setup --embed a=a.test", cwd);
    expect(await nextSteps("setup renew", cwd)).to.deep.equal(first);
  });

  for (const [kind, ...lines] of [
    ["pods", "setup members=raftkv.raftkv.svc", "setup backup backups", "setup renew --new-ca"],
    ["embedded nodes", "setup --embed a=a.test", "setup member b=b.test", "setup renew --new-ca"],
  ])
    it(`are never those of systemd for ${kind}`, async () => {
      const cwd = temporaryDirectory();
      for (const line of lines) expect((await nextSteps(line, cwd)).join(), line).not.to.contain("root@");
    });

  it("install a machine that is listed beside the pods", async () => {
    const steps = await nextSteps(
      "setup members=raftkv.raftkv.svc n4=db4 --backup-to backups",
      temporaryDirectory(),
    );
    expect(steps.at(-1)).to.equal("raftkv-setup/nodes/n4/install.sh root@db4");
  });

  it("only copy the certificates with --embed", async () => {
    expect(await nextSteps("setup --embed a=a.test b=fd00::2 c=c.test", temporaryDirectory())).to.deep.equal([
      "scp raftkv-setup/nodes/a/{ca,cert,key}.pem a.test:",
      "scp raftkv-setup/nodes/b/{ca,cert,key}.pem '[fd00::2]:'",
      "scp raftkv-setup/nodes/c/{ca,cert,key}.pem c.test:",
    ]);
  });

  it("are refused for --embed with --backup-to, which an embedded node would not read", async () => {
    const { code, err } = await raftkv("setup --embed a=a.test --backup-to b".split(" "), {
      cwd: temporaryDirectory(),
    });
    expect(code).to.equal(2);
    expect(err).to.contain("--embed takes no --backup-to");
  });
});
