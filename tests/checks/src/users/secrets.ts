import { deepStrictEqual, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { httpGet } from "@raftkv/kit";
import { AS_DEPLOYED, RAFTKV, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { TODAY } from "@raftkv/compatibility/build";
import { APP, ROOT } from "./accounts.js";

const WRONG = `wrong-${APP.password.slice(0, 12)}`;
const RESET = `reset-${ROOT.password.slice(0, 12)}`;
/** Matches the salt and the digest of a password hash, as stored in the log. */
const HASH = /scrypt\$[^$]*\$([\w+/-]{16,})\$([\w+/-]{16,})/g;

function hashesIn(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
  const texts = files.filter((file) => statSync(file).isFile()).map((file) => readFileSync(file, "latin1"));
  return texts.flatMap((text) => [...text.matchAll(HASH)].flatMap((match) => match.slice(1)));
}

/** Uses correct and wrong passwords in every way, then checks that no output or log contains a password or hash. */
export async function checkSecrets(log: (line: string) => void): Promise<void> {
  const nodes: NodeProcesses = await planCluster({
    ...AS_DEPLOYED,
    nodes: 1,
    env: { ...LIGHT_NODES, RAFTKV_LOG_LEVEL: "trace" },
    logOf: () => join(nodes.dir, "node.log"),
  });
  const seen: string[] = [];
  const as = (user: string, password: string): Record<string, string> => {
    const file = join(nodes.dir, `${user}.txt`);
    writeFileSync(file, `${password}\n`);
    return { RAFTKV_ENDPOINTS: nodes.endpoint("n1"), RAFTKV_USER: user, RAFTKV_PASSWORD_FILE: file };
  };
  const run = async (
    env: Record<string, string>,
    exitCode: number,
    line: string,
    input = "",
  ): Promise<void> => {
    const answer = await TODAY.command(line.split(" "), { env, input });
    deepStrictEqual(answer.exitCode, exitCode, `${line}: ${answer.stderr}`);
    seen.push(answer.stdout, answer.stderr);
  };
  try {
    await nodes.start();
    const [root, app] = [as(ROOT.user, ROOT.password), as(APP.user, APP.password)];
    await run(root, 0, "user add root --new-password-file -", ROOT.password);
    await run(root, 0, "user add app --new-password-file -", APP.password);
    await run(root, 5, "user add app --new-password-file -", WRONG);
    for (const line of ["user grant root root", "auth enable", "kv put a 1", "export", "status --json"])
      await run(root, 0, line);
    for (const line of [
      "user list",
      "user list --json",
      "user show app --json",
      "role list --json",
      "admin hash",
    ])
      await run(root, 0, line);
    for (const line of ["kv get a", "user list", "admin checkpoint"]) await run(app, 5, line);
    for (const line of ["kv get a", "admin checkpoint"]) await run(as("app", WRONG), 5, line);
    seen.push((await httpGet(nodes.endpoint("n1"), "/metrics")).body, await processList(root));
    await nodes.stop("n1");
    const hashes = hashesIn(nodes.dataDir("n1"));
    ok(hashes.length >= 4, "the hashes were not found in the data directory, so nothing would find them");
    await run({}, 0, `wal dump ${nodes.dataDir("n1")}`);
    await run({}, 0, `auth reset-root --data-dir ${nodes.dataDir("n1")} --new-password-file -`, RESET);
    await nodes.start();
    const isReset = (): Promise<true> => run(as("root", RESET), 0, "kv get a").then(() => true);
    await nodes.reach("root has the new password", isReset);
    await nodes.stop("n1");
    const text = [...seen, readFileSync(join(nodes.dir, "node.log"), "utf8")].join("\n");
    ok(text.includes("LOGIN_FAILED") && text.includes("userAdd"), "the log has no audit lines");
    const passwords = [ROOT.password, APP.password, WRONG, RESET];
    const secrets = [...passwords, ...hashes, ...hashesIn(nodes.dataDir("n1"))];
    const basics = passwords.flatMap((password) => [`root:${password}`, `app:${password}`]);
    const forms = [...secrets, ...basics].flatMap((secret) =>
      (["utf8", "hex", "base64"] as const).map((encoding) => Buffer.from(secret).toString(encoding)),
    );
    deepStrictEqual(
      forms.filter((form) => text.includes(form)),
      [],
    );
    log(
      `no password and no hash in ${text.length} characters of logs, errors, listings, export and process list`,
    );
  } finally {
    await nodes.close();
  }
}

/** Returns the arguments and environment of a logged-in command, as `ps` would show them. */
async function processList(env: Record<string, string>): Promise<string> {
  const child = spawn(process.execPath, [RAFTKV, "kv", "watch", "a", "--from-revision", "1"], { env });
  try {
    await Promise.race([once(child.stdout, "data"), once(child, "close")]);
    return ["cmdline", "environ"]
      .map((name) => readFileSync(`/proc/${child.pid}/${name}`, "utf8"))
      .join("\n");
  } finally {
    child.kill("SIGKILL");
  }
}
