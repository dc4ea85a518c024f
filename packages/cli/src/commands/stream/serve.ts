import { once } from "node:events";
import type { Server, ServerResponse } from "node:http";
import { isIP } from "node:net";
import type { Argv } from "yargs";
import { isLoopback, splitAddress, untilSignalled } from "@raftkv/launcher";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { nonEmptyText } from "../../input/byte-text.js";
import { say, sayJson } from "../../output/output.js";
import { clusterOptions, flagOption, textOption } from "../../input/shared-options.js";

interface ServeArguments extends ClusterOptions {
  readonly listen: string | undefined;
  readonly namespace: string | undefined;
  readonly origins: string | undefined;
  readonly insecure: boolean;
}

/** The protocol's default port, and the path that its tools expect. */
const DEFAULT_ADDRESS = "127.0.0.1:4437";
const BASE_PATH = "/v1/stream/";
/** The time that requests in progress get when the command is told to stop. It outlasts the election of a leader. */
const GRACE_MS = 5_000;
/**
 * A request is lost if it arrives just as the server closes its idle connection. This timeout is long so that clients
 * and load balancers close first.
 */
const KEEP_ALIVE_MS = 75_000;

/**
 * A foreign site can point its own name at this server's address, and its page then counts as the same origin (DNS
 * rebinding). Such a request still carries the site's name in its Host header.
 */
function isOwnHost(host: string, names: readonly string[]): boolean {
  const name = host.replace(/:\d+$/, "").toLowerCase();
  return names.includes(name) || isIP(name.replace(/^\[(.*)\]$/, "$1")) !== 0;
}

function refuseHost(host: string, response: ServerResponse): void {
  const origin = URL.canParse(`http://${host}`) ? new URL(`http://${host}`).origin : "http://HOST:PORT";
  const message = `the host "${host}" is not allowed: if the name is yours, start stream serve with --origins ${origin}`;
  response.writeHead(403, { "content-type": "application/json", "x-content-type-options": "nosniff" });
  response.end(`${JSON.stringify({ error: { code: "PERMISSION_DENIED", message } })}\n`);
}

async function listen(server: Server, address: string, host: string, port: number): Promise<void> {
  try {
    await once(server.listen(port, host), "listening");
  } catch (error) {
    throw new CliError(
      "LISTEN_FAILED",
      EXIT.notYet,
      `cannot listen on ${address}: ${(error as Error).message}`,
    );
  }
}

async function serve(context: Context, argv: ServeArguments): Promise<ExitCode> {
  const address = nonEmptyText("--listen", argv.listen ?? DEFAULT_ADDRESS);
  const parts = splitAddress(address);
  if (parts === null) throw usageError(`--listen is "${address}": expected HOST:PORT`);
  if (!isLoopback(address) && !argv.insecure)
    throw usageError(
      `anyone who can reach ${address} could read, write and delete the streams: add --insecure to allow that`,
    );
  const origins = argv.origins === undefined ? [] : nonEmptyText("--origins", argv.origins).split(",");
  const namespace = argv.namespace === undefined ? null : nonEmptyText("--namespace", argv.namespace);
  const [{ createServer }, { durableStreams }] = await Promise.all([
    import("node:http"),
    import("@raftkv/http"),
  ]);
  await withClient(context, argv, (client) =>
    untilSignalled(async (signal) => {
      const streams = durableStreams(namespace === null ? client : client.namespace(namespace), {
        basePath: BASE_PATH,
        origins,
        authorize: () => true,
      });
      const names = [
        "localhost",
        parts.host.toLowerCase(),
        ...origins.map((origin) => new URL(origin).hostname),
      ];
      const server = createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => {
        const host = request.headers.host ?? "";
        if (isOwnHost(host, names)) streams.node(request, response);
        else refuseHost(host, response);
      });
      try {
        await listen(server, address, parts.host, parts.port);
        const url = `http://${address}${BASE_PATH}`;
        if (argv.json) sayJson(context, { url });
        else say(context, `serving streams at ${url}`);
        if (!signal.aborted) await once(signal, "abort");
      } finally {
        const grace = AbortSignal.timeout(GRACE_MS);
        const stopped = Promise.all([streams.close(), new Promise((resolve) => server.close(resolve))]);
        await Promise.race([stopped, once(grace, "abort")]);
        server.closeAllConnections();
      }
    }),
  );
  return EXIT.done;
}

export function serveCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "serve",
    "serve resumable streams over HTTP (Durable Streams)",
    (command) =>
      clusterOptions(command, "the time limit for each request to the cluster")
        .option("listen", textOption("the address to listen on, HOST:PORT", DEFAULT_ADDRESS))
        .option("namespace", textOption("keep the streams under this key prefix", "none"))
        .option(
          "origins",
          textOption("allow these origins' web pages and host names, separated by commas", "none"),
        )
        .option(
          "insecure",
          flagOption("allow an address other than loopback, although there is no login or TLS"),
        )
        .epilogue(
          `A stream's URL is ${BASE_PATH}PATH. These streams are separate from those of \`stream append\`.`,
        )
        .example("$0 stream serve", `listen on ${DEFAULT_ADDRESS}`)
        .example(
          "$0 stream serve --origins http://localhost:5173",
          "allow the pages of a development server",
        ),
    chosen.runs(serve),
  );
}
