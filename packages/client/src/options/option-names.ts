import { mistakenName, misspeltOption } from "@raftkv/protocol/options";
import { invalid } from "../base/invalid.js";
import { adviceOn, warnOfOption, tolerateFields, refuseOption } from "./refusal.js";
import { whyNotIgnored } from "./restricting-fields.js";

/** The default of every `options` parameter. Validation is skipped for this object. */
export const NO_OPTIONS = {};

/** The option names of a call. The compiler checks that they match the keys of `Options` exactly. */
export type NamesOf<Options> = { readonly [Name in keyof Options]-?: true };

/** Programs often share one object with these options between calls, so every call tolerates them. */
const SHARED_BY_ALL = ["timeoutMs", "signal", "consistency"];

/** Flags that are off by default. Passing `false` to a call that lacks the flag is harmless, so it is tolerated. */
const SWITCHES = ["countOnly", "keysOnly", "previous", "noPut", "noDelete", "witness", "learner", "force"];

/** Options that cause a warning unless they are booleans, because a string such as "true" would have no effect. */
const BOOLEANS = [...SWITCHES, "anyKey", "keepTtl", "onlyIfExists", "skipStreams", "wait", "sessions"];

/** If one of these flags were ignored, a key would never expire, or a member would get a vote or a copy of the data. */
const SAFEGUARDS = ["keepTtl", "witness", "learner"];
const MEANT_AS_TRUE: readonly unknown[] = [1, "1", "true", "yes"];

/** The size limit of `#unrelatedFields`. Field names may come from a program's data, so their number is unbounded. */
const UNRELATED_FIELDS_MAX = 100;

export const RANGE_FIELDS = ["prefix", "start", "end"];

/** The arguments that a call tolerates besides its own options. */
interface Leniency {
  /** Options of related calls, which may arrive in a shared object and clearly do not affect this call. */
  readonly ignores?: readonly string[];
  /** Whether the method may be a callback of `map` or an event emitter, and so get an index or name as options. */
  readonly mayBeCallback?: boolean;
  /**
   * Options that an earlier release lacked. Older programs may pass unrelated fields with similar names, so an apparent
   * misspelling of these only causes a warning.
   */
  readonly recent?: readonly string[];
  /** Whether every unknown field is refused. Only new calls may set this, because it would break existing programs. */
  readonly isStrict?: boolean;
  /** Maps a field's name to advice that replaces "did you mean", where the most similar option would mislead. */
  readonly hints?: ReadonlyMap<string, string>;
}

/**
 * Checks the options of one call, whose mistakes plain JavaScript would ignore silently. An unknown field is rejected
 * if it misspells an option, or if ignoring it would do harm. Any other counts as unrelated, such as a trace id in a
 * shared object, and only causes a warning.
 */
export class OptionNames<Options extends object> {
  readonly names: readonly string[];
  /** Maps each accepted option name to whether its value is checked to be a boolean. */
  readonly #acceptedNames: ReadonlyMap<string, boolean>;
  /** Caches field names that resemble no option, because the similarity search is too slow to run on every call. */
  readonly #unrelatedFields = new Set<string>();
  readonly #leniency: Leniency;
  /** The options whose misspellings are refused. */
  readonly #establishedNames: readonly string[];

  constructor(names: NamesOf<Options>, leniency: Leniency = {}) {
    const { ignores = [], recent = [] } = leniency;
    this.names = Object.keys(names);
    this.#establishedNames = this.names.filter((name) => !recent.includes(name));
    const acceptedNames = [...this.names, ...SHARED_BY_ALL, ...ignores];
    this.#acceptedNames = new Map(
      acceptedNames.map((name) => [name, name in names && BOOLEANS.includes(name)]),
    );
    this.#leniency = leniency;
  }

  passes(name: string): boolean {
    return this.#acceptedNames.has(name);
  }

  /** Throws INVALID_ARGUMENT for a misspelled option. `subject` is the first argument of the method named `call`. */
  check(call: string, options: Options, subject?: unknown): void {
    if (options === NO_OPTIONS) return;
    if (typeof options !== "object" || options === null) {
      this.#checkNonObject(call, options);
      return;
    }
    let unknownNames: string[] | null = null;
    for (const name in options) {
      const isBoolean = this.#acceptedNames.get(name);
      if (isBoolean === undefined) (unknownNames ??= []).push(name);
      else if (isBoolean) checkBoolean(call, name, options[name]);
    }
    if (unknownNames !== null) this.#checkUnknown(call, options, unknownNames, subject);
  }

  #checkNonObject(call: string, options: unknown): void {
    // An expression such as `isUrgent && { timeoutMs: 100 }` yields a falsy value that means "no options".
    if (options !== null && (this.#leniency.mayBeCallback === true || !options)) return;
    const kind = options === null ? "null" : `a ${typeof options}`;
    const message = `the options of ${call}() are ${kind}: an object is expected, with ${this.names.join(", ")}`;
    // Null is always rejected, because the call would crash on reading its fields.
    if (options === null) throw invalid(message);
    refuseOption(message);
  }

  #checkUnknown(call: string, options: object, names: readonly string[], subject: unknown): void {
    const advice = (name: string): string => this.#advice(name, options);
    const unrelatedFields: string[] = [];
    // In a call like `put(row.key, row.value, row)`, the options are the caller's own record.
    const isRecord = subject !== undefined && Object.values(options).includes(subject);
    for (const name of names) {
      if (hasNoEffect(name, Reflect.get(options, name), subject)) continue;
      if (this.#isMistake(options, name)) refuseOption(`${call}() has no option "${name}": ${advice(name)}`);
      else {
        const harm = isRecord ? null : whyNotIgnored(call, options, name);
        if (harm === null) unrelatedFields.push(name);
        else refuseOption(`${call}() has no option "${name}": ${harm}`);
      }
    }
    tolerateFields(`${call}()`, unrelatedFields, advice);
  }

  /**
   * Whether an unknown field is clearly meant as an option. `mistakenName` judges only the name, so its "no" can be
   * cached. `misspeltOption` also looks at the value, and at whether the real option is given too.
   */
  #isMistake(options: object, name: string): boolean {
    if (this.#leniency.isStrict === true) return true;
    // Users who know etcdctl tend to write `get("user/", { prefix: true })`.
    if (name === "prefix") return Reflect.get(options, name) === true;
    if (this.#unrelatedFields.has(name)) return false;
    if (mistakenName(name, this.#establishedNames) !== null)
      return misspeltOption(options, name, this.#establishedNames) !== null;
    if (this.#unrelatedFields.size < UNRELATED_FIELDS_MAX) this.#unrelatedFields.add(name);
    return false;
  }

  #advice(name: string, options: object): string {
    // The caller wrote `put(key, value, lease)`, passing the Lease as the options.
    if ("revoke" in options && this.names.includes("lease")) return 'did you mean "lease"?';
    if (name === "prefix") return "calls that take a range take { prefix } in the place of the key";
    return this.#leniency.hints?.get(name) ?? adviceOn(name, this.names);
  }
}

function hasNoEffect(name: string, value: unknown, subject: unknown): boolean {
  if (value === undefined || value === null || name in Object.prototype) return true;
  if (value === false && SWITCHES.includes(name)) return true;
  // The range may have been built from the options, as in `getRange({ prefix: query.prefix }, query)`.
  return RANGE_FIELDS.includes(name) && Reflect.get(Object(subject), name) === value;
}

function checkBoolean(call: string, name: string, value: unknown): void {
  if (typeof value === "boolean" || value === undefined || value === null) return;
  const message = `the option "${name}" of ${call}() is of type ${typeof value}: true or false is expected`;
  if (SAFEGUARDS.includes(name) && MEANT_AS_TRUE.includes(value)) refuseOption(message);
  else warnOfOption(message);
}
