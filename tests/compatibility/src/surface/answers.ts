import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PATIENCE_MS } from "@raftkv/kit";
import type { Build } from "../build.js";
import { runTool } from "../run-tool.js";
import { Facts, fieldsOf } from "./facts.js";

/** "YQ==" is the key `a`. */
const ROUTES = [
  "GET /health",
  "HEAD /health",
  "GET /ready",
  "HEAD /ready",
  "GET /metrics",
  "GET /v1/status",
  "GET /v1/status?hash=true",
  "GET /v1/status?hash=true&revision=2",
  "GET /v1/status?hash=true&revision=x",
  "GET /v1/snapshot",
  "GET /v1/snapshot?consistency=serializable",
  "POST /v1/admin/checkpoint",
  "GET /v1/admin/checkpoint",
  "GET /version",
  "GET /livez",
  "GET /readyz",
  'POST /v3/kv/put {"key":"YQ==","value":"YQ==","prev_kv":true}',
  'POST /v3/kv/range {"key":"YQ=="}',
  'POST /v3/kv/range {"key":"YQ==","revision":1000}',
  'POST /v3/kv/txn {"success":[{"request_delete_range":{"key":"YQ=="}}]}',
  'POST /v3/lease/grant {"ID":7,"TTL":600}',
  'POST /v3/lease/timetolive {"ID":7}',
  'POST /v3/lease/revoke {"ID":7}',
  "POST /v3/cluster/member/list {}",
  "POST /v3/maintenance/status {}",
  "POST /v3/auth/status {}",
  "PUT /kv/plain?ttl=1h 1",
  "GET /kv/plain",
  "HEAD /kv/plain",
  "GET /kv/pl?prefix&limit=1",
  "GET /kv/plain?unknown",
  "POST /kv/plain",
  "DELETE /kv/plain",
  "DELETE /kv/missing",
];

/** The commands run in this order, each with `--json`. LEASE and FILE are placeholders. */
const COMMANDS = [
  "kv put a 1",
  "kv put a 2 --prev",
  "kv get a",
  "kv get missing",
  "kv get a --revision 1000",
  "kv range a --prefix",
  "kv range a --prefix --count-only",
  "kv watch a --from-revision 2 --count 1",
  "kv txn",
  "kv del a --prev",
  "kv put a",
  "lease grant 1h",
  "kv put held 1 --lease LEASE",
  "lease ttl LEASE",
  "lease list",
  "lease keep-alive LEASE --once",
  "lease revoke LEASE",
  "kv put late 1 --lease LEASE",
  "member list",
  "member remove nobody",
  "routes list",
  "status",
  "health",
  "admin checkpoint",
  "admin hash",
  "admin compact 3",
  "kv get a --revision 2",
  "snapshot save FILE",
  "snapshot inspect FILE",
  "kv put brief 1 --ttl 1h",
  "kv incr n 2",
  "stream create s --keep-records 100",
  "stream append s",
  "stream append s --match-seq 0",
  "stream fence s token",
  "stream info s",
  "stream info missing",
  "stream list",
  "stream read s --limit 1",
  "stream trim s 1",
  "stream delete s",
  "user add ann --no-password",
  "role add shop",
  "role allow shop read shop/ --prefix",
  "user grant ann shop",
  "user show ann",
  "user list",
  "role show shop",
  "role list",
  "role deny shop shop/ --prefix",
  "user revoke ann shop",
  "role delete shop",
  "user delete ann",
  "auth status",
  "auth enable",
  "kv put past 1",
  "kv del past",
  "kv history past",
  "kv undelete past",
  "kv usage",
  "admin history",
  "queue list",
  "kv history past --all",
  "kv revert past --from-revision 4 --dry-run",
];
const TRANSACTION = 'version("a") = "0"\n\nput a 3\n\nget a\nput b 1\ndel c\n';

/** Records a running node's interface: HTTP statuses, exit codes, JSON fields and metrics. */
export async function answerFacts(build: Build): Promise<Facts> {
  const facts = new Facts();
  const node = await build.startNode();
  const folder = mkdtempSync(join(tmpdir(), "raftkv-answers-"));
  try {
    await askCommands(facts, build, { endpoint: node.endpoint, file: join(folder, "saved.snap") });
    await askVariables(facts, build, { endpoint: node.endpoint, folder });
    for (const route of ROUTES) await askRoute(facts, node.endpoint, route);
    return facts;
  } finally {
    await node.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function askCommands(
  facts: Facts,
  build: Build,
  { endpoint, file }: { readonly endpoint: string; readonly file: string },
): Promise<void> {
  const values: Record<string, string> = { FILE: file };
  for (const command of COMMANDS) {
    const args = command.split(" ").map((word) => values[word] ?? word);
    if (command !== "snapshot inspect FILE") args.push("--timeout", `${PATIENCE_MS}ms`);
    const { exitCode, stdout, stderr } = await build.command([...args, "--json"], {
      env: { RAFTKV_ENDPOINTS: endpoint },
      input: TRANSACTION,
    });
    const printed = JSON.parse(stdout === "" ? stderr : stdout) as {
      lease?: number;
      error?: { code: string };
    };
    if (command.startsWith("lease grant")) values["LEASE"] = String(printed.lease);
    const code = printed.error === undefined ? [] : [printed.error.code];
    facts.add(`raftkv ${command} --json`, [`exit=${exitCode}`, ...code, ...fieldsOf(printed)]);
  }
}

/** Tests the effect of each variable, because a mention in the help text does not prove that it still works. */
async function askVariables(
  facts: Facts,
  build: Build,
  { endpoint, folder }: { readonly endpoint: string; readonly folder: string },
): Promise<void> {
  const timeout = `--timeout=${PATIENCE_MS}ms`;
  for (const name of ["RAFTKV_CACERT", "RAFTKV_CERT", "RAFTKV_KEY"]) {
    const env = { RAFTKV_ENDPOINTS: endpoint, [name]: join(folder, "missing.pem") };
    const { exitCode } = await build.command(["member", "list", timeout], { env });
    facts.add(`${name} names no file`, [`exit=${exitCode}`]);
  }
  // `lock` handles signals and spawns a child, so it runs in a separate process.
  const lock = [build.executable, "lock", "l", `--endpoints=http://${endpoint}`, timeout];
  await runTool(process.execPath, [...lock, "--", "sh", "-c", "env > variables"], folder);
  const variables = readFileSync(join(folder, "variables"), "utf8");
  facts.add("the command of raftkv lock gets", variables.match(/^RAFTKV_LOCK_\w+/gm) ?? []);
}

async function askRoute(facts: Facts, endpoint: string, route: string): Promise<void> {
  const [method = "", path = "", request = null] = route.split(" ");
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const response = await fetch(`http://${endpoint}${path}`, { method, body: request, signal });
  const body = await response.text();
  const type = response.headers.get("content-type")?.split(";")[0] ?? "none";
  const fields = type === "application/json" && body !== "" ? fieldsOf(JSON.parse(body)) : [];
  facts.add(route, [String(response.status), type, ...fields]);
  if (path === "/metrics") readMetrics(facts, body);
}

/** Records the types and labels of raftkv's own metrics. Process metrics are skipped, as they vary by platform. */
function readMetrics(facts: Facts, text: string): void {
  for (const [, name = "", kind = ""] of text.matchAll(/^# TYPE (raftkv_\w+) (\w+)$/gm)) {
    const labels =
      new RegExp(`^${name}(?:_bucket)?\\{(.*)\\}`, "m").exec(text)?.[1]?.match(/\w+=(?=")/g) ?? [];
    facts.add(`metric ${name}`, [kind, ...labels]);
  }
}
