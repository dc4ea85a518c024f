// Simulated code may reach the outside world only through the simulator's stand-ins. Anything else would make a seed's
// run depend on the machine, on real time, or on the seeds that ran before it.
import { parseAst } from "rolldown/parseAst";
import { PER_PROCESS } from "../tests/kit/dist/sim/bundle.js";
import { workerThreads } from "../tests/kit/dist/sim/modules/others.js";
import { GLOBALS, PURE, STAND_INS } from "../tests/kit/dist/sim/modules/seams.js";
import { simulatorFindings } from "./simulator-calls.mjs";

const SIMULATED =
  /^(?:packages\/(?:base|raft|store|fsm|protocol|client|node|etcd)\/src|tests\/sim\/src\/inside|tests\/jepsen-lite\/src\/run\/workloads)\/.*(?<!\.d|\.test)\.ts$|^tests\/jepsen-lite\/src\/run\/load\.ts$/;

/** The simulator never calls the code in these files and folders. The paths are below `packages`. */
export const NOT_SIMULATED = [
  // TLS
  "protocol/src/tls/",
  "client/src/options/tls-options.ts",
  "node/src/net/tls/live-certificates.ts",
  "node/src/net/tls/trial-handshake.ts",
  "node/src/settings/tls/certificates.ts",
  "node/src/settings/tls/certificate-end.ts",
  // The real process around a node
  "raft/src/wal/file-lock.ts",
  "node/src/base/platform.ts",
  "node/src/run-node.ts",
  "node/src/compiler-flags.ts",
  "node/src/garbage-collector.ts",
  "node/src/log-lines/journal.ts",
  "node/src/log-lines/standard-streams.ts",
  "node/src/metrics/event-loop-delay.ts",
  // The real locations of a backup
  "node/src/backup/location/directory.ts",
  "node/src/backup/location/pinned-mount.ts",
  "node/src/backup/location/s3/",
  // Tools
  "node/src/offline/",
  "node/src/testing/",
  "store/src/snapshot/snapshot-inspect.ts",
  "etcd/src/client/",
];

/** These uses in simulated files cannot affect a run. */
export const HARMLESS = {
  // This file looks for the fake timers of a test runner, and finds none.
  "base/src/timers.ts": ["node:timers", "globalThis", "process", "knownNextTick"],
  // The whole module is imported so that a program's replacement of `dns.lookup` applies, as it does to `net.connect`.
  "protocol/src/names/system-lookup.ts": ["node:dns"],
  // These variables are scratch space within one synchronous call.
  "store/src/tables/entries.ts": ["restEnd"],
  "fsm/src/stream/append.ts": ["scratch"],
  "protocol/src/wire/frame-writer.ts": ["slab", "slabFreeAt"],
  // These files load pure code or a constant.
  "protocol/src/wire/msgpackr.ts": ["msgpackr/index-no-eval"],
  "raft/src/crc.ts": ["createRequire", "addon", "__filename"],
  "node/src/base/version.ts": ["createRequire"],
  "node/src/settings/config-file.ts": ["createRequire"],
  "node/src/log-lines/line-format.ts": ["createRequire"],
  // A simulation never takes these branches: Bun, Jest, and an unusual file system.
  "client/src/transport/web-socket.ts": ["node:module", "ws"],
  "store/src/disk/file-system-space.ts": ["execFile"],
  // The simulated process has no metrics of its own, so this registry is the same for every node and seed.
  "node/src/metrics/metrics.ts": ["processRegistry"],
};

const MODULES = { ...STAND_INS, "node:worker_threads": workerThreads() };
const OURS = /^(?:\.|raft-ts|@raftkv\/)/;
/** The pure modules have a few exports that load other modules or use the thread pool. */
const IMPURE_EXPORT =
  /^(?:createRequire|(?:gzip|gunzip|unzip|(?:in|de)flate(?:Raw)?|(?:brotli|zstd)\w+ompress)|create(?:Gzip|Gunzip|Unzip|Inflate|Deflate|Brotli|Zstd)\w*)$/;
const PURE_GLOBALS = new Set(
  `undefined NaN Infinity Object Array Boolean Number BigInt String Symbol RegExp JSON Math Reflect Function Promise Map Set
  WeakMap WeakSet Error AggregateError RangeError SyntaxError TypeError URIError ArrayBuffer DataView Int8Array Uint8Array
  Int16Array Uint16Array Int32Array Uint32Array Float32Array Float64Array BigInt64Array BigUint64Array Buffer TextDecoder
  TextEncoder URL URLSearchParams AbortController decodeURIComponent encodeURIComponent structuredClone
  queueMicrotask parseInt parseFloat Proxy`.split(/\s+/),
);
/** Only some members of these globals are safe, so the code must name the member. The bundler replaces `Math.random`. */
const HAS_MEMBER = {
  process: (name) => name in GLOBALS.process,
  performance: (name) => name in GLOBALS.performance,
  AbortSignal: (name) => name in GLOBALS.AbortSignal,
  Math: () => true,
};

const SEAMS = "tests/kit/src/sim/modules/seams.ts";
const OR_LIST = "or list the file in scripts/seams.mjs if the simulator never runs it";
const NO_STAND_IN = `which the simulator does not provide: use something that ${SEAMS} has, add a stand-in there, ${OR_LIST}`;
const WEAK_TIMER =
  "whose real timer depends on the garbage collector: abort a controller with a timer from timers.ts";
const SHARED = `which all simulated nodes and seeds would share: keep the state in an object, add the file to PER_PROCESS in tests/kit/src/sim/bundle.ts, ${OR_LIST}`;

const TYPE_KEYS =
  /^(?:typeAnnotation|typeArguments|typeParameters|superTypeArguments|returnType|implements)$/;
const TYPE_NODES = /^TS(?:InterfaceDeclaration|TypeAliasDeclaration|DeclareFunction|IndexSignature)$/;
const BINDING_KEYS = /^(?:id|params|param|local)$/;
const NAME_KEYS = /^(?:key|property|label|imported|exported|meta)$/;

/** Yields the nodes that exist at run time. `role` tells whether an identifier binds, uses or only spells a name. */
function* walk(node, parent = null, role = "use") {
  if (TYPE_NODES.test(node.type) || node.importKind === "type" || node.exportKind === "type") return;
  yield { node, parent, role };
  for (const [key, value] of Object.entries(node)) {
    if (typeof value !== "object" || TYPE_KEYS.test(key)) continue;
    for (const child of [value].flat())
      if (typeof child?.type === "string") yield* walk(child, node, roleOf(node, key, role));
  }
}

function roleOf(node, key, outer) {
  if (NAME_KEYS.test(key)) return node.computed === true ? "use" : "name";
  if (BINDING_KEYS.test(key)) return "binding";
  return outer === "binding" && key !== "right" ? "binding" : "use";
}

/** Returns the imports that the simulator cannot satisfy. It can check only those that name what they import. */
function importFindings(node) {
  const from = node.source.value;
  if (OURS.test(from)) return [];
  const whole = {
    name: String(from),
    says: `imports ${from ?? "a computed name"} as a whole, ${NO_STAND_IN}`,
  };
  if (!(node.specifiers?.length > 0)) return [whole];
  return node.specifiers.flatMap(({ exportKind, imported, importKind, local, type }) => {
    if (importKind === "type" || exportKind === "type") return [];
    const name = type === "ExportSpecifier" ? local.name : imported?.name;
    if (name === undefined) return [whole];
    const isProvided = PURE.includes(from) ? !IMPURE_EXPORT.test(name) : name in (MODULES[from] ?? {});
    return isProvided ? [] : [{ name, says: `imports ${name} from ${from}, ${NO_STAND_IN}` }];
  });
}

function globalFindings({ name }, parent, isProduct) {
  if (!Object.hasOwn(HAS_MEMBER, name))
    return PURE_GLOBALS.has(name) || name in GLOBALS ? [] : [{ name, says: `uses ${name}, ${NO_STAND_IN}` }];
  if (name === "AbortSignal" && parent.operator === "instanceof") return [];
  if (parent.type !== "MemberExpression" || parent.computed)
    return [{ name, says: `uses ${name} as a whole, which hides the member: write ${name}.NAME` }];
  const member = `${name}.${parent.property.name}`;
  if (isProduct && member === "AbortSignal.timeout")
    return [{ name: member, says: `uses ${member}, ${WEAK_TIMER}` }];
  return HAS_MEMBER[name](parent.property.name)
    ? []
    : [{ name: member, says: `uses ${member}, ${NO_STAND_IN}` }];
}

function variableFindings(node, parent) {
  const isOfModule = parent?.type === "Program" || parent?.type === "ExportNamedDeclaration";
  const ids =
    node.type === "VariableDeclaration" && node.kind !== "const" && isOfModule
      ? node.declarations.map(({ id }) => id)
      : node.type === "PropertyDefinition" && node.static && !node.readonly
        ? [node.key]
        : [];
  return ids.map(({ name = "…" }) => ({ name, says: `declares the variable ${name}, ${SHARED}` }));
}

/** Returns one line for each place where the file goes round the stand-ins. */
export function seamProblems(path, text) {
  const file = path.replace(/^packages\//, "");
  const isSimulated = SIMULATED.test(path) && !NOT_SIMULATED.some((start) => file.startsWith(start));
  const callsSimulator =
    /^packages\/[^/]+\/src\/.*\.ts$/.test(path) && /\b(?:simulator|tunable)\b/.test(text);
  if (!isSimulated && !callsSimulator) return [];
  const nodes = [...walk(parseAst(text, { lang: "ts" }, path))];
  // Scopes are ignored, so a name that the file binds anywhere does not count as a global.
  const bound = new Set(nodes.filter(({ role }) => role === "binding").map(({ node }) => node.name));
  const findingsOf = ({ node, parent, role }) => {
    if ((node.source ?? null) !== null) return importFindings(node);
    if (node.type !== "Identifier") return PER_PROCESS.includes(path) ? [] : variableFindings(node, parent);
    return role === "use" && !bound.has(node.name)
      ? globalFindings(node, parent, path.startsWith("packages/"))
      : [];
  };
  const escapes = (isSimulated ? nodes : []).flatMap((one) =>
    findingsOf(one)
      .filter(({ name }) => HARMLESS[file]?.includes(name) !== true)
      .map(({ says }) => ({ node: one.node, says })),
  );
  return [...escapes, ...(callsSimulator ? simulatorFindings(nodes) : [])].map(
    ({ node, says }) => `${path}:${text.slice(0, node.start).split("\n").length} ${says}`,
  );
}
