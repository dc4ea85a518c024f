import type { Argv } from "yargs";
import { ENCODINGS } from "../input/byte-text.js";
import { DEFAULT_DIRECTORY } from "../cluster/directory.js";

export const jsonOption = {
  type: "boolean",
  default: false,
  describe: "print JSON, errors included",
} as const;

export const newDirectoryOption = {
  type: "string",
  requiresArg: true,
  default: DEFAULT_DIRECTORY,
  describe: "where the cluster is kept",
} as const;

/** `--dir` for an existing cluster, which by default is searched for in the working directory and its parents. */
export const directoryOption = {
  type: "string",
  requiresArg: true,
  describe: "where the cluster is kept",
  defaultDescription: `the ${DEFAULT_DIRECTORY} here or above`,
} as const;

export function timeoutOption(value: string, describe: string) {
  return {
    type: "string",
    requiresArg: true,
    default: value,
    describe: `${describe}: 500ms, 5s, 1m`,
  } as const;
}

/** Adds the endpoint, TLS and login options, named as in etcdctl. Users type `tls-key` as `--key` (key-option.ts). */
export function endpointOptions<T>(parser: Argv<T>) {
  const local = "else the cluster in .raftkv here or above";
  return parser
    .option("endpoints", textOption("client addresses, HOST:PORT,…", `$RAFTKV_ENDPOINTS, ${local}`))
    .option(
      "cluster-id",
      textOption("talk to no other cluster; `status --json` shows the id", "$RAFTKV_CLUSTER_ID"),
    )
    .option("cacert", textOption("talk over TLS, and trust this CA: a file in PEM", "$RAFTKV_CACERT"))
    .option("cert", textOption("the certificate to show to nodes that want one", "$RAFTKV_CERT"))
    .option("tls-key", textOption("its private key", "$RAFTKV_KEY"))
    .option("user", textOption("log in as this user", "$RAFTKV_USER"))
    .option(
      "password-file",
      textOption("a file with the password; - is standard input", "$RAFTKV_PASSWORD_FILE, else ask"),
    );
}

/** Adds the options that `withClient` needs. */
export function clusterOptions<T>(parser: Argv<T>, limit = "how long to try, connecting included") {
  return endpointOptions(parser).option("timeout", timeoutOption("5s", limit)).option("json", jsonOption);
}

export function textOption(describe: string, defaultDescription?: string) {
  return {
    type: "string",
    requiresArg: true,
    describe,
    ...(defaultDescription === undefined ? {} : { defaultDescription }),
  } as const;
}

export function flagOption(describe: string) {
  return { type: "boolean", default: false, describe } as const;
}

export function encodingOption(what: string) {
  return {
    choices: ENCODINGS,
    requiresArg: true,
    default: "raw",
    describe: `how ${what} are typed and printed`,
  } as const;
}
