import { RaftKvError } from "@raftkv/protocol";
import { mistakenName, nearestName } from "./nearest-name.js";
import { refuseOption } from "./refusal.js";

/** The default of every `options` parameter. A call that has it skips the check. */
export const NO_OPTIONS = {};

/** A list of option names. The compiler refuses one that lacks a name of `Options`, or has one too many. */
export type NamesOf<Options> = { readonly [Name in keyof Options]-?: true };

/** Programs give one object with these to many calls. A call that has no use for them lets them pass. */
const SHARED_BY_ALL = ["timeoutMs", "signal", "consistency"];

/** These switches of other calls are off by default. One that is given as `false` asks for what the call does anyway. */
const SWITCHES = ["countOnly", "keysOnly", "previous", "noPut", "noDelete", "witness", "learner", "force"];

/** The fields of a `Range`. */
export const RANGE_FIELDS = ["prefix", "start", "end"];

/** What a call lets pass beside its own options. */
interface Leniency {
  /** Options of related calls. They may come in a shared object, and nobody can expect them to change this call. */
  readonly ignores?: readonly string[];
  /** The call may be handed to `map` or to an event emitter, which put an index or a name in the place of the options. */
  readonly mayBeCallback?: boolean;
}

/** Refuses the options that a call does not have. JavaScript has no types to do so, and a misspelt option would do nothing. */
export class OptionNames<Options extends object> {
  readonly names: readonly string[];
  readonly #passing: ReadonlySet<string>;
  readonly #mayBeCallback: boolean;

  constructor(names: NamesOf<Options>, { ignores = [], mayBeCallback = false }: Leniency = {}) {
    this.names = Object.keys(names);
    this.#passing = new Set([...this.names, ...SHARED_BY_ALL, ...ignores]);
    this.#mayBeCallback = mayBeCallback;
  }

  /** Whether the name is an option of the call, or one that it ignores. */
  passes(name: string): boolean {
    return this.#passing.has(name);
  }

  /**
   * @param call names the call in the error.
   * @param subject is the call's first argument, by which a record is recognised.
   * @throws {RaftKvError} INVALID_ARGUMENT, with the nearest right name.
   */
  check(call: string, options: Options, subject?: unknown): void {
    if (options === NO_OPTIONS) return;
    if (typeof options !== "object" || options === null) {
      this.#checkNonObject(call, options);
      return;
    }
    for (const name in options) {
      if (!this.#passing.has(name)) this.#checkUnknown(call, options, name, subject);
    }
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

  #checkUnknown(call: string, options: object, name: string, subject: unknown): void {
    const value: unknown = Reflect.get(options, name);
    if (value === undefined || value === null || name in Object.prototype) return;
    if (value === false && SWITCHES.includes(name)) return;
    // The range may have been taken from the options: `getRange({ prefix: query.prefix }, query)`.
    if (RANGE_FIELDS.includes(name) && Reflect.get(Object(subject), name) === value) return;
    // Users of etcdctl write `get("user/", { prefix: true })`.
    const mayBeOwnField = name !== "prefix" && this.#isRecord(options, subject);
    if (mayBeOwnField && mistakenName(name, this.names) === null) return;
    refuseOption(`${call}() has no option "${name}": ${this.#advice(name, options)}`);
  }

  /**
   * A record has a purpose of its own, and options among its fields: `put(row.key, row.value, row)`, `connect(cluster)`.
   * It holds the call's first argument, or it is an instance of a class and has one of the options.
   */
  #isRecord(options: object, subject: unknown): boolean {
    if (subject !== undefined && (options === subject || Object.values(options).includes(subject)))
      return true;
    // Each vm context has its own Object.prototype, so a plain object is known by the length of its chain.
    const prototype = Object.getPrototypeOf(options) as object | null;
    const isInstance = prototype !== null && Object.getPrototypeOf(prototype) !== null;
    return (
      isInstance && Object.hasOwn(prototype, "constructor") && this.names.some((name) => name in options)
    );
  }

  #advice(name: string, options: object): string {
    // In `put(key, value, lease)` the Lease itself stands in the place of the options.
    if ("revoke" in options && this.names.includes("lease")) return 'did you mean "lease"?';
    if (name === "prefix") return "calls that take a range take { prefix } in the place of the key";
    const nearest = nearestName(name, this.names);
    return nearest === null ? `it has ${this.names.join(", ")}` : `did you mean "${nearest}"?`;
  }
}
