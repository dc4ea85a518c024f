import { RaftKvError } from "@raftkv/protocol";
import { mistakenName, misspeltOption } from "@raftkv/protocol/options";
import { adviceOn, doubtOption, passOver, refuseOption } from "./refusal.js";

/** The default of every `options` parameter. A call that has it skips the check. */
export const NO_OPTIONS = {};

/** A list of option names. The compiler refuses one that lacks a name of `Options`, or has one too many. */
export type NamesOf<Options> = { readonly [Name in keyof Options]-?: true };

/** Programs give one object with these to many calls. A call that has no use for them lets them pass. */
const SHARED_BY_ALL = ["timeoutMs", "signal", "consistency"];

/** These switches of other calls are off by default. One that is given as `false` asks for what the call does anyway. */
const SWITCHES = ["countOnly", "keysOnly", "previous", "noPut", "noDelete", "witness", "learner", "force"];

/** These options are compared with true or false, so a text such as "true" from a variable would count for nothing. */
const BOOLEANS = [...SWITCHES, "anyKey", "wait", "sessions"];

/** Names may come from a program's data, so a call remembers only so many as the program's own. */
const OWN_FIELDS_MAX = 100;

/** The fields of a `Range`. */
export const RANGE_FIELDS = ["prefix", "start", "end"];

/** What a call lets pass beside its own options. */
interface Leniency {
  /** Options of related calls. They may come in a shared object, and nobody can expect them to change this call. */
  readonly ignores?: readonly string[];
  /** The call may be handed to `map` or to an event emitter, which put an index or a name in the place of the options. */
  readonly mayBeCallback?: boolean;
}

/** Refuses misspelt options of a call, and warns of other fields. JavaScript has no types to do so, and they would do nothing. */
export class OptionNames<Options extends object> {
  readonly names: readonly string[];
  /** The names that pass, each with whether it is a boolean option of this call. */
  readonly #passing: ReadonlyMap<string, boolean>;
  /** These fields resemble no option. A program gives them with each call, and the search is too slow for that. */
  readonly #ownFields = new Set<string>();
  readonly #mayBeCallback: boolean;

  constructor(names: NamesOf<Options>, { ignores = [], mayBeCallback = false }: Leniency = {}) {
    this.names = Object.keys(names);
    const passing = [...this.names, ...SHARED_BY_ALL, ...ignores];
    this.#passing = new Map(passing.map((name) => [name, name in names && BOOLEANS.includes(name)]));
    this.#mayBeCallback = mayBeCallback;
  }

  /** Whether the name is an option of the call, or one that it ignores. */
  passes(name: string): boolean {
    return this.#passing.has(name);
  }

  /**
   * @param call names the call in the error.
   * @param subject is the call's first argument, which may have been taken from the options.
   * @throws {RaftKvError} INVALID_ARGUMENT, with the nearest right name.
   */
  check(call: string, options: Options, subject?: unknown): void {
    if (options === NO_OPTIONS) return;
    if (typeof options !== "object" || options === null) {
      this.#checkNonObject(call, options);
      return;
    }
    let unknown: string[] | null = null;
    for (const name in options) {
      const isBoolean = this.#passing.get(name);
      if (isBoolean === undefined) (unknown ??= []).push(name);
      else if (isBoolean) checkBoolean(call, name, options[name]);
    }
    if (unknown !== null) this.#checkUnknown(call, options, unknown, subject);
  }

  #checkNonObject(call: string, options: unknown): void {
    // `isUrgent && { timeoutMs: 100 }` gives a falsy value for no options.
    if (options !== null && (this.#mayBeCallback || !options)) return;
    const kind = options === null ? "null" : `a ${typeof options}`;
    const message = `the options of ${call}() are ${kind}: an object is wanted, with ${this.names.join(", ")}`;
    // Null has no fields to read, so the call could not go on.
    if (options === null) throw new RaftKvError("INVALID_ARGUMENT", message);
    refuseOption(message);
  }

  #checkUnknown(call: string, options: object, names: readonly string[], subject: unknown): void {
    const advice = (name: string): string => this.#advice(name, options);
    const own: string[] = [];
    for (const name of names) {
      if (asksForNothing(name, Reflect.get(options, name), subject)) continue;
      if (this.#isMistake(options, name)) refuseOption(`${call}() has no option "${name}": ${advice(name)}`);
      else own.push(name);
    }
    passOver(`${call}()`, own, advice);
  }

  #isMistake(options: object, name: string): boolean {
    // Users of etcdctl write `get("user/", { prefix: true })`.
    if (name === "prefix") return Reflect.get(options, name) === true;
    if (this.#ownFields.has(name)) return false;
    if (mistakenName(name, this.names) !== null) return misspeltOption(options, name, this.names) !== null;
    if (this.#ownFields.size < OWN_FIELDS_MAX) this.#ownFields.add(name);
    return false;
  }

  #advice(name: string, options: object): string {
    // In `put(key, value, lease)` the Lease itself stands in the place of the options.
    if ("revoke" in options && this.names.includes("lease")) return 'did you mean "lease"?';
    if (name === "prefix") return "calls that take a range take { prefix } in the place of the key";
    return adviceOn(name, this.names);
  }
}

function asksForNothing(name: string, value: unknown, subject: unknown): boolean {
  if (value === undefined || value === null || name in Object.prototype) return true;
  if (value === false && SWITCHES.includes(name)) return true;
  // The range may have been taken from the options: `getRange({ prefix: query.prefix }, query)`.
  return RANGE_FIELDS.includes(name) && Reflect.get(Object(subject), name) === value;
}

function checkBoolean(call: string, name: string, value: unknown): void {
  if (typeof value === "boolean" || value === undefined || value === null) return;
  doubtOption(`the option "${name}" of ${call}() is of type ${typeof value}: true or false is wanted`);
}
