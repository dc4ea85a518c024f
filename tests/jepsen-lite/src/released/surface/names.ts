import { pathToFileURL } from "node:url";
import type { Build } from "../build.js";
import { Facts } from "./facts.js";

const COMMENT = /\/\*[^]*?\*\/|^\s*\/\/.*$/gm;
const CAPITALS = /(?<=")[A-Z][A-Z_]{3,}(?=")/g;
/** These words in capitals are not our error codes. */
const NO_CODE = new RegExp(
  `^(?:${[
    // The system, libraries and variables.
    "E[A-Z]+|SIG[A-Z]+|(?:ERR|WS|HPE|LEVEL|RAFTKV|FSM|DEMO)_.*|MODULE_NOT_FOUND|HOME|NO_COLOR",
    // Magic numbers, and the words of other formats.
    "RAFTWAL|RKVS|RKVT|RWAB|BEGIN|CERTIFICATE|CURRENT|LOCK|HEAD|POST|CORRUPT|NOSPACE",
    // The frames of HTTP/2.
    "CONTINUATION|DATA|GOAWAY|HEADERS|PING|PRIORITY|PUSH_PROMISE|RST_STREAM|SETTINGS|WINDOW_UPDATE",
    // Placeholders and headings.
    "DOWN|NAME|OPERAND|PREFIX|REVISION|ROLE|TOKEN|USER|VALUE|SUCCESS|FAILURE",
  ].join("|")})$`,
);

/** What each entry point gives to a program that imports it, when it runs. */
export async function exportFacts(build: Build): Promise<Facts> {
  const facts = new Facts();
  for (const { name, exports } of build.packages) facts.add(`${name} paths`, Object.keys(exports));
  for (const { specifier, code } of build.entryPoints) {
    const module = (await import(pathToFileURL(code).href)) as Record<string, unknown>;
    for (const [name, value] of Object.entries(module)) facts.add(`${specifier} ${typeof value}s`, [name]);
  }
  return facts;
}

/** The variables that a node asks its environment for, and the keys of its file of settings. */
export async function variableFacts(build: Build): Promise<Facts> {
  const facts = new Facts();
  const { KNOBS, SETTINGS, keyOf, parseNodeOptions } = await build.load("@raftkv/node");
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
  facts.add("a file of settings takes", Object.keys({ ...KNOBS, ...SETTINGS }).map(keyOf));
  return facts;
}

/** Error codes and exit codes. Only the protocol has a table of its errors, so the others are looked for in the code. */
export async function codeFacts(build: Build): Promise<Facts> {
  const facts = new Facts();
  const { ERRORS } = await build.load("@raftkv/client");
  for (const [code, traits] of Object.entries(ERRORS)) facts.add(`error ${code}`, pairsOf(traits));
  // A code may move to another package.
  const words = build.packages.flatMap(({ name }) => capitalsIn(build, name));
  facts.add("error codes", [...Object.keys(ERRORS), ...words.filter((word) => !NO_CODE.test(word))]);
  facts.add("exit codes of the command", pairsOf((await build.load("@raftkv/cli")).EXIT));
  facts.add("exit codes of a node", pairsOf((await build.load("@raftkv/node")).EXIT));
  return facts;
}

/** Numbers and switches are promised; texts for people are not. */
function pairsOf(table: object): string[] {
  return Object.entries(table).flatMap(([name, value]) =>
    typeof value === "number" || typeof value === "boolean" ? `${name}=${value}` : [],
  );
}

function capitalsIn(build: Build, name: string): string[] {
  return build.compiled(name).flatMap(({ text }) => text.replaceAll(COMMENT, "").match(CAPITALS) ?? []);
}
