import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

/** The upgrade starts from 0.8.0. */
const RELEASE = RELEASES[7];

describe(`the backup of a cluster that has left the log format of ${RELEASE.version}`, () => {
  it("gives that version the last revision before the switch (B2)", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const released = await releasedBuild(RELEASE);
    const top = temporaryDirectory();
    closeWithTest({ close: () => rmSync(top, { recursive: true, force: true }) });
    const [location, keyFile, file] = [join(top, "backups"), join(top, "key"), join(top, "fetched.snap")];
    mkdirSync(location);
    writeFileSync(keyFile, randomBytes(32).toString("hex"));
    const env = {
      RAFTKV_BACKUP_TO: location,
      RAFTKV_BACKUP_KEY_FILE: keyFile,
      RAFTKV_BACKUP_EVERY_MS: "100",
    };
    const nodes = await planCluster({ processes: true, env });
    for (const name of nodes.names) nodes.spawn(name, released.executable);
    await nodes.leader(({ backup }) => Boolean(backup?.revision));
    const client = await nodes.connect();
    const upgrade = async (name: string): Promise<void> => {
      await nodes.stop(name);
      nodes.spawn(name, TODAY.executable);
      await nodes.ready(name);
    };
    /** Returns the highest index in the names of the backup's objects of a kind. */
    const lastOf = (kind: string): number =>
      Math.max(
        ...readdirSync(location, { recursive: true }).map((path) =>
          Number(new RegExp(`/${kind}/(\\d+)-`).exec(String(path))?.[1] ?? 0),
        ),
      );

    const [first = "", ...others] = nodes.names;
    const before = lastOf("snapshots");
    await upgrade(first);
    await until(`${first} leads`, () => client.members.transferLeadership({ to: first }).then(() => true));
    await until("the new version has taken its snapshot", () => lastOf("snapshots") > before);
    const earlier = await client.put("earlier", "before the switch");
    await nodes.leader(({ backup }) => backup?.revision === earlier.revision);
    const time = new Date().toISOString();
    await upgrade(others[0] ?? "");
    const { revision } = await client.put("last", "before the switch");
    await upgrade(others[1] ?? "");
    // The switch is shipped while the revision is still the same, which is what misled that version.
    const { appliedIndex } = await nodes.leader(({ logFormat }) => (logFormat ?? 0) > RELEASE.logFormat);
    await until("the switch is in the backup", () => lastOf("log") >= appliedIndex);
    const after = await client.put("first", "after the switch");
    await nodes.leader(({ backup }) => (backup?.revision ?? 0) >= after.revision);
    await client.close();
    await nodes.killAll();

    const fetch = (...point: string[]) =>
      released.command(["backup", "fetch", location, file, ...point, "--force", "--json"], { env });
    for (const [expected, ...point] of [
      [revision, "--revision", String(revision)],
      [earlier.revision, "--at", time],
    ] as const) {
      const { exitCode, stderr, stdout } = await fetch(...point);
      expect(exitCode, `${point.join(" ")}: ${stderr}${stdout}`).to.equal(0);
      expect(JSON.parse(stdout)).to.include({ revision: expected });
    }
    const { stderr, stdout } = await fetch("--revision", String(after.revision));
    expect(stdout + stderr).to.include("NEWER_FORMAT");
    expect((await TODAY.command(["backup", "verify", location, "--all"], { env })).exitCode).to.equal(0);
  });
});
