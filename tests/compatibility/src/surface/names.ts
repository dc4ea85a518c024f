import type { Build } from "../build.js";
import { Facts } from "./facts.js";

const COMMENT = /\/\*[^]*?\*\/|^\s*\/\/.*$/gm;
const CAPITALS = /(?<=")[A-Z][A-Z_]{3,}(?=")/g;
/** Matches uppercase words that are not raftkv error codes. */
const NO_CODE = new RegExp(
  `^(?:${[
    // System errors, signals, library errors and environment variables.
    "E[A-Z]+|SIG[A-Z]+|(?:ERR|WS|HPE|LEVEL|RAFTKV|FSM|DEMO|ETCDCTL)_.*|MODULE_NOT_FOUND|HOME|NO_COLOR",
    // Magic numbers, and keywords of other formats.
    "RAFTWAL|RKVS|RKVT|RWAB|BEGIN|CERTIFICATE|CURRENT|LOCK|HEAD|POST|CORRUPT|NOSPACE",
    // HTTP/2 frame types.
    "CONTINUATION|DATA|GOAWAY|HEADERS|PING|PRIORITY|PUSH_PROMISE|RST_STREAM|SETTINGS|WINDOW_UPDATE",
    // Placeholders and headings.
    "DOWN|NAME|OPERAND|PREFIX|REVISION|ROLE|TOKEN|USER|VALUE|SUCCESS|FAILURE",
  ].join("|")})$`,
);

/** Records the environment variables that a node reads, and the keys of its settings file. */
export async function variableFacts(build: Build): Promise<Facts> {
  const facts = new Facts();
  const { NUMERIC_SETTINGS, SETTINGS, keyOf, parseNodeOptions } = await build.load("@raftkv/node");
  const given: Record<string, string> = {
    RAFTKV_NAME: "n1",
    RAFTKV_DATA_DIR: "n1",
    RAFTKV_INIT: "true",
    RAFTKV_LISTEN_CLIENT: "127.0.0.1:7401",
    RAFTKV_LISTEN_PEER: "127.0.0.1:7501",
    RAFTKV_INITIAL_CLUSTER: "n1=127.0.0.1:7501",
  };
  const environment = new Proxy(given, {
    get(target, name) {
      if (typeof name !== "string") return undefined;
      facts.add("a node reads", [name]);
      return target[name];
    },
  });
  parseNodeOptions({}, environment);
  facts.add("a file of settings takes", Object.keys({ ...NUMERIC_SETTINGS, ...SETTINGS }).map(keyOf));
  return facts;
}

/** Records error codes and exit codes. Errors outside the protocol's table are found by scanning the code. */
export async function codeFacts(build: Build): Promise<Facts> {
  const facts = new Facts();
  const { ERRORS } = await build.load("@raftkv/client");
  for (const [code, traits] of Object.entries(ERRORS)) facts.add(`error ${code}`, pairsOf(traits));
  // All packages are pooled, because an error code may move between them.
  const words = build.packages.flatMap(({ name }) => capitalsIn(build, name));
  facts.add("error codes", [...Object.keys(ERRORS), ...words.filter((word) => !NO_CODE.test(word))]);
  facts.add("exit codes of the command", pairsOf((await build.load("@raftkv/cli")).EXIT));
  facts.add("exit codes of a node", pairsOf((await build.load("@raftkv/node")).EXIT));
  return facts;
}

/** Only numbers and booleans are part of the compatibility promise. Human-readable texts may change. */
function pairsOf(table: object): string[] {
  return Object.entries(table).flatMap(([name, value]) =>
    typeof value === "number" || typeof value === "boolean" ? `${name}=${value}` : [],
  );
}

function capitalsIn(build: Build, name: string): string[] {
  return build.compiled(name).flatMap(({ text }) => text.replaceAll(COMMENT, "").match(CAPITALS) ?? []);
}
