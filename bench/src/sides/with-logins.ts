import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { LoaderCommand } from "../loader/process.js";
import { addressesOf } from "../running.js";
import { raftkv } from "./raftkv.js";
import type { Side } from "./side.js";

export const USER = "bench";
const TIMEOUT_MS = 60_000;
/** The user has this many permissions besides the one that the load needs. */
const OTHER_PERMISSIONS = 20;

/** raftkv with authentication enabled. The loaders log in as an ordinary user. */
export const withLogins: Side = {
  ...raftkv,
  title: "raftkv with logins",
  async start(options) {
    const running = await raftkv.start(options);
    const file = join(options.directory, "password");
    const loggedIn = ({ args, command }: LoaderCommand): LoaderCommand => ({
      command,
      args: [...args, USER, file],
    });
    try {
      const password = randomBytes(12).toString("hex");
      await writeFile(file, password, { mode: 0o600 });
      await enableAuth(addressesOf(running), password);
    } catch (error) {
      await running.stop();
      throw error;
    }
    return {
      ...running,
      loader: loggedIn(running.loader),
      loaderOf: (names) => loggedIn(running.loaderOf(names)),
    };
  },
};

async function enableAuth(endpoints: readonly string[], password: string): Promise<void> {
  const client = await connect({ endpoints, timeoutMs: TIMEOUT_MS });
  const { auth } = client;
  try {
    await auth.addUser("root", null);
    await auth.grant("root", "root");
    await auth.addRole(USER);
    await auth.allow(USER, "readwrite", { prefix: "bench" });
    for (let at = 0; at < OTHER_PERMISSIONS; at += 1)
      await auth.allow(USER, "readwrite", { prefix: `other${at}/` });
    await auth.addUser(USER, password);
    await auth.grant(USER, USER);
    await auth.enable();
  } finally {
    await client.close();
  }
}
