import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { shownBytes } from "../input/byte-text.js";
import { withClient } from "../connect/cluster-request.js";
import { bytesFields, sayJson, sayTable } from "../output/output.js";
import { clusterOptions, encodingOption } from "../input/shared-options.js";

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser.usage("$0 routes <command>\n\nShows which Raft group holds each key range.").command(
    "list",
    "list each key range and its group",
    (command) =>
      clusterOptions(command)
        .option("key-encoding", encodingOption("keys"))
        .example("$0 routes list", "one row per route; a route without an end is unbounded"),
    chosen.runs(async (context, argv) => {
      const { routes, version } = await withClient(context, argv, (client, timeoutMs) =>
        client.catalog({ timeoutMs }),
      );
      if (argv.json) {
        const rows = routes.map(({ routeId, start, end, groupId, version: routeVersion }) => ({
          routeId,
          ...bytesFields("start", start),
          ...(end === null ? { end: null, endBase64: null } : bytesFields("end", end)),
          groupId,
          version: routeVersion,
        }));
        sayJson(context, { version, routes: rows });
        return EXIT.done;
      }
      const cells = routes.map((route) => [
        route.routeId,
        shownBytes(route.start, argv.keyEncoding),
        route.end === null ? null : shownBytes(route.end, argv.keyEncoding),
        route.groupId,
        route.version,
      ]);
      await sayTable(context, ["route", "start", "end", "group", "version"], cells);
      return EXIT.done;
    }),
  );
}
