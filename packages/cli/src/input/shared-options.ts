import type { Argv } from "yargs";
import { DEFAULT_DIRECTORY } from "@raftkv/launcher";
import { ENCODINGS } from "./byte-text.js";

export const jsonOption = flagOption("print results and errors as JSON");

export const newDirectoryOption = optionWithDefault("the cluster's directory", DEFAULT_DIRECTORY);

/** `--dir` for an existing cluster, which by default is searched for in the working directory and its parents. */
export const directoryOption = textOption("the cluster's directory", `the nearest ${DEFAULT_DIRECTORY}`);

export function timeoutOption(value: string, describe: string) {
  return optionWithDefault(`${describe}: 500ms, 5s, 1m`, value);
}

/** Adds the endpoint, TLS and login options. Users type `--tls-key` as `--key`, as in etcdctl (see key-option.ts). */
export function endpointOptions<T>(parser: Argv<T>) {
  const local = "or the nearest .raftkv cluster";
  return parser
    .option(
      "endpoints",
      textOption("client addresses, HOST:PORT,…", `$RAFTKV_ENDPOINTS, $RAFTKV_CLIENT_DIR, ${local}`),
    )
    .option(
      "cluster-id",
      textOption("connect only to this cluster; `status --json` shows its id", "$RAFTKV_CLUSTER_ID"),
    )
    .option("cacert", textOption("use TLS and trust the CA in this PEM file", "$RAFTKV_CACERT"))
    .option("cert", textOption("the client certificate (PEM), for nodes that require one", "$RAFTKV_CERT"))
    .option("tls-key", textOption("the certificate's private key (PEM)", "$RAFTKV_KEY"))
    .option("user", textOption("log in as this user", "$RAFTKV_USER"))
    .option(
      "password-file",
      textOption(
        "a file containing the password, or - for standard input",
        "$RAFTKV_PASSWORD_FILE, or prompt",
      ),
    );
}

export function clusterOptions<T>(parser: Argv<T>, limit = "the time limit, including connecting") {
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

export function optionWithDefault(describe: string, value: string) {
  return { ...textOption(describe), default: value };
}

export function requiredOperand(describe: string) {
  return { type: "string", demandOption: true, describe } as const;
}

export function consistencyOption(describe: string) {
  const choices = ["linearizable", "serializable"] as const;
  return { choices, requiresArg: true, default: "linearizable", describe } as const;
}

export function flagOption(describe: string) {
  return { type: "boolean", default: false, describe } as const;
}

export function encodingOption(what: string) {
  return {
    choices: ENCODINGS,
    requiresArg: true,
    default: "raw",
    describe: `the encoding of ${what} in input and output`,
  } as const;
}
