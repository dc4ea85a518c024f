import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

/** The upgrade starts from 0.8.0. */
const RELEASE = RELEASES[7];

describe(`the backup of a cluster that has left the log format of ${RELEASE.version}`, () => {
  it("gives that version the last revision before the switch (B2)", async function () {
    const obstacle = whyNoReleasedBuild(RELEASE);
    if (obstacle !== null) {
      process.stderr.write(`skipped: ${obstacle}\n`);
      this.skip();
    }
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
    const snapshots = (): number =>
      readdirSync(location, { recursive: true }).filter((path) => /snapshots?\/[^/]+$/.test(String(path)))
        .length;

    const [first = "", ...others] = nodes.names;
    const before = snapshots();
    await upgrade(first);
    await until(`${first} leads`, () => client.members.transferLeadership({ to: first }).then(() => true));
    await until("the new version has taken its snapshot", () => snapshots() > before);
    const { revision } = await client.put("last", "before the switch");
    const time = new Date().toISOString();
    for (const name of others) await upgrade(name);
    await nodes.leader(({ logFormat }) => logFormat > RELEASE.logFormat);
    const after = await client.put("first", "after the switch");
    await nodes.leader(({ backup }) => (backup?.revision ?? 0) >= after.revision);
    await client.close();
    await nodes.killAll();

    const fetch = (...point: string[]) =>
      released.command(["backup", "fetch", location, file, ...point, "--force", "--json"], { env });
    for (const point of [
      ["--revision", String(revision)],
      ["--at", time],
    ]) {
      const { exitCode, stderr, stdout } = await fetch(...point);
      expect(exitCode, `${point.join(" ")}: ${stderr}${stdout}`).to.equal(0);
      expect(JSON.parse(stdout)).to.include({ revision });
    }
    const { stderr, stdout } = await fetch("--revision", String(after.revision));
    expect(stdout + stderr).to.include("NEWER_FORMAT");
    expect((await TODAY.command(["backup", "verify", location, "--all"], { env })).exitCode).to.equal(0);
  });
});
