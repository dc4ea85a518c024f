import { setTimeout as pause } from "node:timers/promises";
import type { Argv } from "yargs";
import { httpRequest, probeReason } from "../../connect/probe.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { findEndpoints, namedCluster } from "../../connect/endpoints.js";
import { findLogin } from "../../connect/login.js";
import { findTls } from "../../connect/tls.js";
import type { Chosen, Context } from "../../base/context.js";
import { CliError } from "../../base/errors.js";
import { EXIT } from "../../base/exit-codes.js";
import type { ExitCode } from "../../base/exit-codes.js";
import { parseDuration } from "../../input/duration.js";
import { requireAccess, requireOneCluster, readNodeRows } from "../../connect/node-table.js";
import { say, sayJson } from "../../output/output.js";
import { clusterOptions } from "../../input/shared-options.js";

const ASK_AGAIN_MS = 100;

/** Repeats the request to the current leader until the leader reports that expiry has resumed. */
async function resumeExpiry(context: Context, argv: ClusterOptions): Promise<ExitCode> {
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const endpoints = findEndpoints(argv.endpoints, context.env, context.cwd);
  const access = { timeoutMs, tls: findTls(argv, context), login: await findLogin(argv, context) };
  let wasHeld = false;
  let why = "there is no leader";
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await pause(ASK_AGAIN_MS)) {
    // A member that never answers must leave time to repeat the request.
    const rows = await readNodeRows(endpoints, { ...access, timeoutMs: Math.ceil(timeoutMs / 3) });
    requireAccess(rows);
    requireOneCluster(rows, namedCluster(argv, context.env));
    wasHeld ||= rows.some(({ status }) => status?.expiryHeld === true);
    for (const { route } of rows.filter(({ status }) => status?.role === "leader")) {
      const answer = await httpRequest(route, "/v1/admin/resume-expiry", { ...access, method: "POST" });
      if (!answer.ok) requireAccess([answer]);
      why = answer.ok ? (probeReason(answer.value.body) ?? "the leader has not committed it") : answer.reason;
      if (!answer.ok || answer.value.status !== 200 || isStillHeld(answer.value.body)) continue;
      if (argv.json) sayJson(context, { wasHeld });
      else
        say(
          context,
          wasHeld
            ? "resumed: overdue keys and leases expire now, and streams are trimmed"
            : "nothing was held",
        );
      return EXIT.done;
    }
  }
  throw new CliError("UNAVAILABLE", EXIT.unavailable, `expiry may still be held: ${why}`);
}

function isStillHeld(body: string): boolean {
  return (JSON.parse(body) as { readonly expiryHeld: boolean }).expiryHeld;
}

export function resumeExpiryCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "resume-expiry",
    "resume expiry and stream trimming after a restore with --hold-expiry",
    (command) =>
      clusterOptions(command).example(
        "$0 admin resume-expiry",
        "overdue keys, leases and records are deleted immediately",
      ),
    chosen.runs(resumeExpiry),
  );
}
