import { LEASE_MARGIN_PERCENT, LEASE_MARGIN_PERCENT_MAX } from "@raftkv/client/internal";
import type { LeaderLeasesStatus } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { marginOf } from "../../lock/margin.js";
import { sayDone } from "../../output/output.js";
import { clusterOptions, textOption } from "../../input/shared-options.js";

interface LeasesOptions extends ClusterOptions {
  readonly switch: string | undefined;
  readonly margin: string | undefined;
}

async function leases(context: Context, argv: LeasesOptions): Promise<ExitCode> {
  const wanted = argv.switch ?? null;
  if (wanted !== null && wanted !== "on" && wanted !== "off")
    throw usageError(`admin leases: "${wanted}" is neither on nor off`);
  if (argv.margin !== undefined && wanted !== "on") throw usageError("--margin requires admin leases on");
  const margin =
    argv.margin === undefined ? {} : { marginPercent: marginOf(argv.margin, LEASE_MARGIN_PERCENT_MAX) };
  const now = await withClient(context, argv, async ({ leaderLeases }, timeoutMs) => {
    switch (wanted) {
      case "on":
        return leaderLeases.on({ timeoutMs, ...margin });
      case "off":
        return leaderLeases.off({ timeoutMs });
      case null:
        return leaderLeases.show({ timeoutMs });
    }
  });
  return sayDone(context, argv.json, textOf(now), jsonOf(now));
}

function jsonOf({ remainingMs, settings }: LeaderLeasesStatus) {
  return {
    on: settings !== null,
    electionTimeoutMs: settings?.electionTimeoutMs ?? null,
    marginPercent: settings?.marginPercent ?? null,
    remainingMs,
  };
}

function textOf({ remainingMs, settings }: LeaderLeasesStatus): string {
  if (settings === null) return "off: every linearizable read asks a majority";
  const now = remainingMs > 0 ? `the leader's lasts ${remainingMs} ms yet` : "the leader has none now";
  return `on: election timeout ${settings.electionTimeoutMs} ms, margin ${settings.marginPercent} %; ${now}`;
}

export function leasesCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "leases [switch]",
    "show or set whether the leader serves reads without contacting a majority",
    (command) =>
      clusterOptions(command)
        .positional("switch", { type: "string", describe: "on or off" })
        .option(
          "margin",
          textOption(
            `with on: the safety margin, in percent of the election timeout, 1 to ${LEASE_MARGIN_PERCENT_MAX}`,
            String(LEASE_MARGIN_PERCENT),
          ),
        )
        .epilogue(
          "Leader leases depend on the members' clocks: they must not drift apart by more than the margin, and " +
            "machines must not be suspended. For the leases of keys, see raftkv lease.",
        )
        .example("$0 admin leases", "show the current setting")
        .example("$0 admin leases on --margin 25", "applies to the current leader and all later ones")
        .example("$0 admin leases off", "confirm every linearizable read with a majority"),
    chosen.runs(leases),
  );
}
