// Builds a simulator that records how its workloads and faults use the client library.
import { build, loadWithGuest } from "../build.js";
import type { Outcome, Overrides } from "../outcome.js";
import type { Owner } from "./surface.js";

/** The bundled modules import the spies under this name. The bundler leaves every name of the kit open. */
const SPIES = "@raftkv/kit/spies";

/** The types that have no class, by the calls that return them. */
const LITERALS: Readonly<Record<string, string>> = { "JsonValues.in": "JsonInTransaction" };

type Callable = (...given: unknown[]) => unknown;

export interface Recorder {
  run(seed: number, overrides: Overrides): Promise<Outcome>;
  /** Returns the uses so far, such as `Client.put`, `Client.put 2.lease` and `Auth.allow 1="read"`. */
  uses(): Set<string>;
}

export async function buildRecorder(owners: readonly Owner[]): Promise<Recorder> {
  /** The uses by each place in the bundle. */
  const places = new Map<string, Set<string>>();
  const onFunction = (call: string, real: Callable): Callable =>
    function spy(this: unknown, ...given) {
      const place = callerOf(spy);
      const uses = places.get(place) ?? new Set();
      places.set(place, uses.add(call));
      for (const [at, value] of given.entries()) note(uses, `${call} ${at}`, value);
      const result = real.apply(this, given);
      if (!(call in LITERALS)) return result;
      const methods = Object.entries(result as Record<string, Callable>);
      return Object.fromEntries(
        methods.map(([key, one]) => [key, onFunction(`${LITERALS[call]}.${key}`, one)]),
      );
    };
  const onClass = (owner: string, { prototype }: { prototype: object }): void => {
    for (let from = prototype; from !== Object.prototype; from = Object.getPrototypeOf(from) as object)
      for (const key of Reflect.ownKeys(from).filter((one) => one !== "constructor")) {
        const call = `${owner}.${String(key).replace(/^Symbol\((?:Symbol|nodejs)\.(\w+)\)$/, "$1")}`;
        const found = Object.getOwnPropertyDescriptor(from, key) as Record<string, Callable>;
        const part = "get" in found ? "get" : "value";
        Object.defineProperty(from, key, { ...found, [part]: onFunction(call, found[part] as Callable) });
      }
  };
  const spied = owners.filter(({ name }) => !Object.values(LITERALS).includes(name));
  const footer = (path: string, code: string): string =>
    spied.flatMap((owner) => (owner.file === path ? spyOn(owner, code) : [])).join("");
  const product = loadWithGuest(await build({ footer }), { [SPIES]: { onClass, onFunction } });
  return {
    run: (seed, overrides) => product.guest.runSeed(product, seed, overrides, () => undefined),
    uses() {
      // The library calls its own methods too, and those calls prove nothing about the workloads.
      const callers = product.locate([...places.keys()].join("\n")).split("\n");
      return new Set(
        [...places.values()].flatMap((uses, at) => (callers[at]?.startsWith("tests/") ? [...uses] : [])),
      );
    },
  };
}

function spyOn({ isFunction, name }: Owner, code: string): string {
  const implementer = new RegExp(`class (\\w+) implements ${name}\\b`).exec(code)?.[1] ?? name;
  const spy = isFunction
    ? `${name} = spies${name}.onFunction("${name}", ${name});`
    : `spies${name}.onClass("${name}", ${implementer});`;
  return `import * as spies${name} from "${SPIES}"; ${spy}`;
}

/** Returns the position of the call. A built-in function, as in `new Map(mirror)`, has none and is passed over. */
function callerOf(callee: Callable): string {
  const before = {
    stackTraceLimit: Error.stackTraceLimit,
    prepareStackTrace: Reflect.get(Error, "prepareStackTrace"),
  };
  const prepareStackTrace = (_error: Error, sites: NodeJS.CallSite[]): string => {
    const site = sites.find((one) => one.getLineNumber() !== null);
    return `${site?.getFileName()}:${site?.getLineNumber()}:${site?.getColumnNumber()}`;
  };
  const holder = { stack: "" };
  Object.assign(Error, { stackTraceLimit: 2, prepareStackTrace });
  Error.captureStackTrace(holder, callee);
  const { stack } = holder;
  Object.assign(Error, before);
  return stack;
}

/** Notes the fields and words in an argument. A field counts only if its value can have an effect. */
function note(uses: Set<string>, path: string, value: unknown): void {
  if (value === undefined || value === null || value === 0) return;
  uses.add(value === false ? `${path}=false` : path);
  if (typeof value === "string" && /^[a-z]+$/i.test(value)) uses.add(`${path}="${value}"`);
  else if (Array.isArray(value)) for (const one of value) note(uses, path, one);
  else if (Object.getPrototypeOf(value) === Object.prototype && !Object.hasOwn(value, "op"))
    for (const [name, field] of Object.entries(value)) note(uses, `${path}.${name}`, field);
}
