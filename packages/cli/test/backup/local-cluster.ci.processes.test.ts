import { rmSync } from "node:fs";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { backupPlace } from "../support/backed-up.js";
import { raftkv } from "../support/captured.js";

describe("raftkv cluster start", () => {
  it("keeps the backup settings across restarts, until RAFTKV_BACKUP_TO is set to the empty string", async () => {
    const { cwd, run, settings } = backupPlace();
    /** Starts the cluster, waits until the stderr of `status` matches `wanted`, and stops the cluster. */
    const serve = async (env: Record<string, string>, wanted: RegExp, ...more: string[]): Promise<void> => {
      try {
        expect((await raftkv(["cluster", "start", "--detach", ...more], { cwd, env })).code).to.equal(0);
        await until(`the status matches ${wanted}`, async () => wanted.test((await run("status")).err));
      } finally {
        await run("cluster", "stop");
      }
    };
    const env = {
      RAFTKV_BACKUP_TO: settings.backupTo,
      RAFTKV_BACKUP_KEY_FILE: settings.backupKeyFile,
      RAFTKV_BACKUP_KEEP_MS: "30d",
    };
    await serve(env, /back to/, "--nodes", "1", "--client-port", "0", "--peer-port", "0");
    await serve({}, /restorable up to.*back to/);
    await serve({ RAFTKV_BACKUP_TO: "" }, /n1 has no backup/);
    rmSync(cwd, { recursive: true });
  });
});
