import { visible } from "@raftkv/node/visible-text";
import type { Context } from "../base/context.js";
import { unescapeText } from "../input/arguments.js";
import { shellWord } from "../output/shell-word.js";
import type { ClusterOptions } from "./cluster-request.js";

/** Adds the endpoints of RAFTKV_ENDPOINTS, which may have been set for one command only. An undo must not miss them. */
export function withEndpoints<Options extends ClusterOptions>({ env }: Context, options: Options): Options {
  return { ...options, endpoints: options.endpoints ?? (env["RAFTKV_ENDPOINTS"]?.trim() || undefined) };
}

/** Returns a command to suggest. It repeats the connection options, so that it cannot reach another cluster. */
export function suggested(
  context: Context,
  options: ClusterOptions,
  words: readonly string[],
  operands: readonly string[] = [],
): string {
  const { cacert, cert, clusterId, endpoints, passwordFile, tlsKey, user } = options;
  const given = {
    endpoints,
    "cluster-id": clusterId,
    cacert,
    cert,
    key: tlsKey,
    user,
    "password-file": passwordFile,
  };
  const flags = Object.entries(given).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, unescapeText(value)],
  );
  const dashes = operands.some((operand) => operand.startsWith("-")) ? ["--"] : [];
  const line = [...words, ...flags, ...dashes, ...operands].map(shellWord).join(" ");
  return `${context.commandName ?? "raftkv"} ${visible(line)}`;
}
