import { shellWord, visible } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";
import { INVISIBLE_START } from "../input/text.js";
import type { ClusterOptions } from "./cluster-request.js";
import { findEndpoints } from "./endpoints.js";

/** Adds the endpoints that a variable has chosen. It may have been set for one command only, and not for its undo. */
export function withEndpoints<Options extends ClusterOptions>(
  { cwd, env }: Context,
  options: Options,
): Options {
  // The variable's own text is kept, because its scheme decides about TLS.
  const endpoints = options.endpoints ?? (env["RAFTKV_ENDPOINTS"]?.trim() || undefined);
  if (endpoints !== undefined || !env["RAFTKV_CLIENT_DIR"]?.trim()) return { ...options, endpoints };
  return {
    ...options,
    endpoints: findEndpoints(undefined, env, cwd)
      .map(({ address }) => address)
      .join(),
  };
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
    value === undefined ? [] : [`--${name}`, value],
  );
  const dashes = operands.some((operand) => operand.startsWith("-") || INVISIBLE_START.test(operand))
    ? ["--"]
    : [];
  const line = [...words, ...flags, ...dashes, ...operands].map(shellWord).join(" ");
  return `${context.commandName ?? "raftkv"} ${visible(line)}`;
}
