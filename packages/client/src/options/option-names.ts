import { misspeltOption, mistakenName, nearestName, unknownFields } from "@raftkv/protocol/options";
import { invalid } from "../base/invalid.js";

/** The default of every `options` parameter. Validation is skipped for this object. */
export const NO_OPTIONS = {};

/** The option names of a call. The compiler checks that they match the keys of `Options` exactly. */
export type NamesOf<Options> = { readonly [Name in keyof Options]-?: true };

/** Programs often share one object with these options between calls, so every call tolerates them. */
const SHARED_BY_ALL = ["timeoutMs", "signal", "consistency"];

/** Flags that are off by default. Passing `false` to a call that lacks the flag is harmless, so it is tolerated. */
const SWITCHES = ["countOnly", "keysOnly", "previous", "noPut", "noDelete", "witness", "learner", "force"];

/** Options that must be booleans, because a string such as "true" would have no effect. */
const BOOLEANS = [
  ...SWITCHES,
  "anyKey",
  "keepTtl",
  "onlyIfExists",
  "skipStreams",
  "wait",
  "sessions",
  "exact",
];

/** Other libraries have options of these names, which decide whether or how long a write holds. No record has them. */
const CONDITION = /^(?:if[A-Z]|onlyIf|[nx]x$|dryRun$|expiresIn$)/;

/** The size limit of `#unrelatedFields`. Field names may come from a program's data, so their number is unbounded. */
const UNRELATED_FIELDS_MAX = 100;

export const RANGE_FIELDS = ["prefix", "start", "end"];

/** The arguments that a call tolerates besides its own options. */
interface Leniency {
  /** Options of related calls, which may arrive in a shared object and clearly do not affect this call. */
  readonly ignores?: readonly string[];
  /** Whether the method may be a callback of `map` or an event emitter, and so get an index or name as options. */
  readonly mayBeCallback?: boolean;
  /** Maps a field's name to advice that replaces "did you mean", where the most similar option would mislead. */
  readonly hints?: ReadonlyMap<string, string>;
}

/** Checks the options of one call, whose mistakes plain JavaScript would ignore silently. */
export class OptionNames<Options extends object> {
  readonly names: readonly string[];
  /** Maps each accepted option name to whether its value is checked to be a boolean. */
  readonly #acceptedNames: ReadonlyMap<string, boolean>;
  /** Caches the fields of records that resemble no option, because the similarity search is too slow to run on every call. */
  readonly #unrelatedFields = new Set<string>();
  readonly #leniency: Leniency;

  constructor(names: NamesOf<Options>, leniency: Leniency = {}) {
    const { ignores = [] } = leniency;
    this.names = Object.keys(names);
    const acceptedNames = [...this.names, ...SHARED_BY_ALL, ...ignores];
    this.#acceptedNames = new Map(
      acceptedNames.map((name) => [name, name in names && BOOLEANS.includes(name)]),
    );
    this.#leniency = leniency;
  }

  passes(name: string): boolean {
    return this.#acceptedNames.has(name);
  }

  /** Throws INVALID_ARGUMENT for an option that the call lacks. `subject` is the first argument of the method named `call`. */
  check(call: string, options: Options, subject?: unknown): void {
    if (options === NO_OPTIONS) return;
    if (typeof options !== "object" || options === null) {
      this.#checkNonObject(call, options);
      return;
    }
    for (const name in options) {
      const isBoolean = this.#acceptedNames.get(name);
      if (isBoolean === true) checkBoolean(call, name, options[name]);
      if (isBoolean !== undefined || hasNoEffect(name, options[name], subject)) continue;
      const isMeant = CONDITION.test(name) || this.#leniency.hints?.has(name) === true;
      if (!isRecordOf(options, subject) || isMeant || this.#isMisspelt(options, name))
        throw invalid(`${call}() has no option "${name}": ${this.#advice(name, options)}`);
    }
  }

  #checkNonObject(call: string, options: unknown): void {
    // An expression such as `isUrgent && { timeoutMs: 100 }` yields a falsy value that means "no options".
    if (options !== null && (this.#leniency.mayBeCallback === true || !options)) return;
    const kind = options === null ? "null" : `a ${typeof options}`;
    throw invalid(
      `the options of ${call}() are ${kind}: an object is expected, with ${this.names.join(", ")}`,
    );
  }

  /** `mistakenName` judges only the name, so its "no" can be cached. `misspeltOption` also looks at the values. */
  #isMisspelt(record: object, name: string): boolean {
    if (this.#unrelatedFields.has(name)) return false;
    if (mistakenName(name, this.names) !== null) return misspeltOption(record, name, this.names) !== null;
    if (this.#unrelatedFields.size < UNRELATED_FIELDS_MAX) this.#unrelatedFields.add(name);
    return false;
  }

  #advice(name: string, options: object): string {
    // The caller wrote `put(key, value, lease)`, passing the Lease as the options.
    if ("revoke" in options && this.names.includes("lease")) return 'did you mean "lease"?';
    if (name === "prefix") return "calls that take a range take { prefix } in the place of the key";
    return this.#leniency.hints?.get(name) ?? adviceOnForeign(name, this.names) ?? adviceOn(name, this.names);
  }
}

/** In a call like `put(row.key, row.value, row)`, the options are the caller's own record, with fields of its own. */
export function isRecordOf(options: object, subject: unknown): boolean {
  if (subject === undefined || options === subject) return options === subject;
  // `get("user/", { prefix: "user/" })` and `{ key, prefix: true }` ask for a range, as users of etcdctl would.
  const { prefix, start } = options as { readonly prefix?: unknown; readonly start?: unknown };
  return (
    prefix !== true && prefix !== subject && start !== subject && Object.values(options).includes(subject)
  );
}

/** Checks an object that is not a call's options, such as `tls`. @throws {RaftKvError} INVALID_ARGUMENT. */
export function refuseUnknownFields(owner: string, given: object, names: readonly string[]): void {
  const [field] = unknownFields(given, names);
  if (field !== undefined) throw invalid(`${owner} has no field "${field}": ${adviceOn(field, names)}`);
}

/** Returns what takes the place of another library's option, or null. */
function adviceOnForeign(name: string, names: readonly string[]): string | null {
  if (/^(?:namespace|keyPrefix)$/.test(name)) return "client.namespace() gives a client for a prefix";
  if (/^(?:if[A-Z]|[nx]x$|[NX]X$)/.test(name)) return "put the condition in a transaction";
  const meant = { EX: "ttlSeconds", expiresIn: "ttlSeconds", tz: "timeZone", pattern: "cron" }[name];
  return meant !== undefined && names.includes(meant) ? `did you mean "${meant}"?` : null;
}

export function adviceOn(field: string, names: readonly string[]): string {
  const nearest = nearestName(field, names);
  return nearest === null ? `it has ${names.join(", ") || "none"}` : `did you mean "${nearest}"?`;
}

function hasNoEffect(name: string, value: unknown, subject: unknown): boolean {
  if (value === undefined || value === null || name in Object.prototype) return true;
  if (value === false && SWITCHES.includes(name)) return true;
  // The range may have been built from the options, as in `getRange({ prefix: query.prefix }, query)`.
  if (!RANGE_FIELDS.includes(name)) return false;
  const inRange: unknown = Reflect.get(Object(subject), name);
  // A prefix restricts nothing either if the range has a longer one.
  const arePrefixes = name === "prefix" && typeof inRange === "string" && typeof value === "string";
  return inRange === value || (arePrefixes && inRange.startsWith(value));
}

function checkBoolean(call: string, name: string, value: unknown): void {
  if (typeof value === "boolean" || value === undefined || value === null) return;
  throw invalid(`the option "${name}" of ${call}() is of type ${typeof value}: true or false is expected`);
}
