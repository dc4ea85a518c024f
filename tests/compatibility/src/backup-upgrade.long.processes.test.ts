import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { backupConcerns } from "@raftkv/node/internal/light";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { PAUSE_MS } from "./mixed/load.js";
import { RELEASES } from "./releases.js";

/** The upgrade starts from 0.4.0. */
const RELEASE = RELEASES[3];

describe(`the backup of a cluster that is upgraded from ${RELEASE.version} under load`, () => {
  it("has no gap whichever version leads, and is then promised from its beginning (B12, F10)", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const released = await releasedBuild(RELEASE);
    const top = temporaryDirectory();
    closeWithTest({ close: () => rmSync(top, { recursive: true, force: true }) });
    const location = join(top, "backups");
    const keyFile = join(top, "key");
    mkdirSync(location);
    writeFileSync(keyFile, randomBytes(32).toString("hex"));
    const env = {
      RAFTKV_BACKUP_TO: location,
      RAFTKV_BACKUP_KEY_FILE: keyFile,
      RAFTKV_BACKUP_EVERY_MS: "100",
    };
    const commandJson = async (...args: string[]): Promise<unknown> =>
      JSON.parse((await TODAY.command([...args, "--json"], { env })).stdout);

    // `nodes.leader(condition)` waits for a leader whose status meets the condition.
    const nodes = await planCluster({ processes: true, env });
    for (const name of nodes.names) nodes.spawn(name, released.executable);
    await nodes.leader(({ backup }) => Boolean(backup?.revision));
    const begunMs = Date.now();
    const client = await nodes.connect();
    const writer = new PutLoad([await nodes.connect()], { prefix: "load/" }).watch().start(PAUSE_MS.usual);

    const hashByRevision = new Map<number | null, string | null>();
    /** Makes `to` the leader, waits until it has backed up a write, and notes its hash for the check at the end. */
    const backUpAsLeader = async (to: string): Promise<void> => {
      await until(`${to} leads`, () => client.members.transferLeadership({ to }).then(() => true));
      const { revision } = await client.put("leader", to);
      await nodes.leader(({ backup }) => (backup?.revision ?? 0) >= revision);
      const { hash, hashRevision } = await nodes.status(to, true);
      hashByRevision.set(hashRevision, hash);
    };
    for (const name of nodes.names) {
      await backUpAsLeader(name);
      await nodes.stop(name);
      nodes.spawn(name, TODAY.executable);
      await nodes.ready(name);
      await backUpAsLeader(name);
    }
    await writer.stop();
    expect(await writer.faults()).to.deep.equal([]);

    // The promise says from which time on the backup can restore any moment.
    const leader = await nodes.leader(
      ({ backup, backupPromise, revision }) =>
        Boolean(backupPromise?.fromMs) && backup?.revision === revision,
    );
    expect(leader.backupPromise?.fromMs).to.be.below(begunMs);
    expect(backupConcerns(await nodes.statuses())).to.deep.equal([]);
    await client.close();
    await nodes.killAll();

    expect(await commandJson("backup", "verify", location, "--all")).to.deep.include({ problems: [] });
    const file = join(top, "fetched.snap");
    for (const [revision, hash] of hashByRevision) {
      await commandJson("backup", "fetch", location, file, "--revision", String(revision), "--force");
      expect(await commandJson("snapshot", "inspect", file)).to.include({ hash });
    }
  });
});
