import { RaftKvError, namesLease } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import type { KeyValueClient } from "../kv/key-value-client.js";
import { Attempt } from "./stm-attempt.js";
import type { Stm, StmBody } from "./stm-attempt.js";
import type { KeyValue } from "../model/key-value.js";
import { inexactNumbersIn } from "../model/inexact-numbers.js";
import { put } from "../model/operations.js";
import type { Operation, PutFields } from "../model/operations.js";
import type { PutOptions } from "../model/key-options.js";
import { NO_OPTIONS, OptionNames, isRecordOf } from "../options/option-names.js";
import { toCount } from "../options/options.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import type { RangeOptions } from "../kv/range-query.js";
import { decodeJson, encodeJson, toSchema } from "../model/schema.js";
import type { Schema } from "../model/schema.js";
import { TYPES_KEY } from "../model/key-value.js";
import { jsonOf, withUntouched } from "../model/untouched.js";

type Client = KeyValueClient & {
  stm<Result>(body: StmBody<Result>, options?: RequestOptions): Promise<Result>;
};

/** The options of `client.json`. */
export interface JsonOptions<Input = unknown, Output = Input> {
  /** Is put in front of every name to form its key. Defaults to no prefix. */
  readonly prefix?: string | undefined;
  /** Checks every value that is written or read, and gives the values their type. */
  readonly schema?: Schema<Input, Output> | undefined;
}

/** Selects a page of JSON values. */
export interface JsonPageOptions extends RequestOptions {
  /** Lists only the names that begin with this. */
  readonly prefix?: string | undefined;
  /** The `next` of the page before. Null or an empty text asks for the first page. */
  readonly after?: string | null | undefined;
  /** The maximum number of entries. Defaults to 100. */
  readonly limit?: number | undefined;
  /** The order of the names. Defaults to "ascending". */
  readonly order?: "ascending" | "descending" | undefined;
}

/** One page of JSON values. */
export interface JsonPage<Output> {
  /** The names, without the prefix of `client.json`, and their values. */
  readonly entries: readonly [name: string, value: Output][];
  /** The `after` for the next page, or null if this is the last. */
  readonly next: string | null;
}

/** The same values within a transaction. Reads see its writes, which take effect when it commits. */
export interface JsonInTransaction<Input, Output> {
  /** Returns the value, or null if the key does not exist. */
  get(name: string): Promise<Output | null>;
  /**
   * Sets the value when the transaction commits. After a `get` of that name, it keeps the fields that the schema strips,
   * and fails as `update` does. `fields` are those of `tx.put`.
   */
  put(name: string, value: Input, fields?: Parameters<Stm["put"]>[2]): void;
  /** Deletes the key when the transaction commits. */
  delete(name: string): void;
}

const PAGE_LIMIT = 100;
const PAGE_OPTIONS = ["prefix", "after", "limit", "order", "timeoutMs", "signal", "consistency"];
const JSON_OPTIONS = new OptionNames<JsonOptions>({ prefix: true, schema: true });
/** For each transaction, the stored bytes of the keys whose values a schema has altered as it read them. */
const ALTERED = new WeakMap<Stm, Map<string, Uint8Array>>();

/**
 * The JSON values under a prefix, from `client.json`. Every method can fail like the client's calls, or with
 * INVALID_VALUE, whose `cause` has the schema's issues.
 */
export class JsonValues<Input = unknown, Output = Input> {
  readonly #client: Client;
  readonly #namespace: string;
  readonly #prefix: string;
  readonly #schema: Schema<Input, Output> | null;

  /** @internal Use `client.json`. */
  constructor(client: Client, namespace: string, options: JsonOptions<Input, Output>) {
    JSON_OPTIONS.check("json", options);
    this.#client = client;
    this.#namespace = namespace;
    this.#prefix = toText("prefix", options.prefix ?? "");
    this.#schema = toSchema(options.schema);
  }

  /** Returns the value, or null if the key does not exist. */
  async get(name: string, options: GetOptions = NO_OPTIONS): Promise<Output | null> {
    const kv = await this.#client.get(this.#keyOf(name), this.#withKey(name, options));
    return kv === null ? null : this.#decode(kv);
  }

  /** Stores a value as JSON, and replaces all of the earlier one. */
  async put(
    name: string,
    value: Input,
    options: Omit<PutOptions, "previous"> = NO_OPTIONS,
  ): Promise<{ readonly revision: number }> {
    return this.#client.put(this.#keyOf(name), encodeJson(value, this.#schema), this.#withKey(name, options));
  }

  /** Creates the same put as an operation for a transaction of the client that this object came from. */
  operation(name: string, value: Input, fields: PutFields = NO_OPTIONS): Operation<string> {
    return put(this.#keyOf(name), encodeJson(value, this.#schema), this.#withKey(name, fields));
  }

  /** Deletes a value, and returns whether its key existed. */
  async delete(name: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    return (await this.#client.delete(this.#keyOf(name), this.#withKey(name, options))).deleted > 0;
  }

  /**
   * Atomically replaces a value with the result of `change`, and returns that result. As in `stm`, `change` runs again
   * after a conflict. The key keeps its TTL or lease, and what `change` has not touched stays as it is stored.
   * @throws {RaftKvError} INVALID_VALUE if the schema strips a field of an inner object that `change` moves, replaces,
   * gives another `id`, or changes within an array. Give inner objects a schema that keeps unknown fields, such as
   * `z.looseObject`.
   */
  update(
    name: string,
    change: (value: Output | null) => Input | Promise<Input>,
    options: RequestOptions = NO_OPTIONS,
  ): Promise<Input> {
    return this.#client.stm(async (tx) => {
      const key = this.#keyOf(name);
      const kv = await tx.get(key);
      const value = await change(kv === null ? null : this.#decodeIn(tx, kv));
      refuseRounding(kv);
      tx.put(key, this.#encodeIn(tx, key, value), { keepTtl: kv !== null });
      return value;
    }, options);
  }

  /**
   * Returns these values within the transaction of `stm` or of a job's handler, which must come from the same
   * namespace.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   */
  in(tx: Stm): JsonInTransaction<Input, Output> {
    if (!(tx instanceof Attempt)) throw invalid("in() takes the transaction that stm() or a worker passes");
    // The transaction would put its own prefix in front, and so reach other keys than this object's.
    if (tx.namespace !== this.#namespace)
      throw invalid("the values and the transaction come from different namespaces");
    return {
      get: async (name) => {
        const kv = await tx.get(this.#keyOf(name));
        return kv === null ? null : this.#decodeIn(tx, kv);
      },
      put: (name, value, fields = NO_OPTIONS) => {
        const key = this.#keyOf(name);
        refuseRounding(tx.reads.get(Buffer.from(key).toString("latin1")) ?? null);
        const json = this.#encodeIn(tx, key, value);
        // A value that moves to another key takes its rounded ids along.
        if (/(?<![\w."])(?:\d{16}|\d{10,}\.\d)|\de\+/.test(json))
          for (const read of tx.reads.values())
            refuseRounding(read, (number) => json.includes(String(Number(number))));
        tx.put(key, json, this.#withKey(name, fields));
      },
      delete: (name) => {
        ALTERED.get(tx)?.delete(this.#keyOf(name));
        tx.delete(this.#keyOf(name));
      },
    };
  }

  /** Reads one page in key order. Each page has its own revision, so `next` can be used at any later time. */
  async page(options: JsonPageOptions = NO_OPTIONS): Promise<JsonPage<Output>> {
    if (typeof options !== "object" || options === null) throw invalid("page() takes an object of options");
    const unknownName = Object.keys(options).find((name) => !PAGE_OPTIONS.includes(name));
    if (unknownName !== undefined)
      throw invalid(`page() has no option ${JSON.stringify(unknownName)}, only ${PAGE_OPTIONS.join(", ")}`);
    const { after, limit = PAGE_LIMIT, prefix = "", ...rangeOptions } = options;
    if (!Number.isSafeInteger(limit) || limit < 1)
      throw invalid(`limit is ${JSON.stringify(limit)}: a whole number from 1 is expected`);
    const isDescending = rangeOptions.order === "descending";
    // An empty `after` usually asks for the first page. In an ascending listing without a prefix it is a real cursor,
    // because such a page can end with the empty name.
    const mayEndWithEmptyName = prefix === "" && !isDescending;
    const isFirstPage = after === undefined || after === null || (after === "" && !mayEndWithEmptyName);
    const cursorKey = isFirstPage ? null : this.#prefix + toText("cursor", after);
    const bound = cursorKey === null ? {} : boundPast(cursorKey, { isDescending });
    const range = { prefix: this.#prefix + toText("prefix", prefix), ...bound };
    if (cursorKey?.startsWith(range.prefix) === false)
      throw invalid("after does not begin with the prefix, so it comes from another listing");
    if (cursorKey === range.prefix && isDescending) return { entries: [], next: null };
    // One more entry than asked for tells whether there is another page, even if only streams or locks follow.
    const page: [name: string, value: Output][] = [];
    const query = { ...rangeOptions, pageSize: limit + 1, skipStreams: true };
    for await (const kv of this.#client.range(range, query)) {
      if (this.#isOfLock(kv) || kv.key.endsWith(TYPES_KEY)) continue;
      if (page.length === limit) return { entries: page, next: page.at(-1)?.[0] ?? null };
      page.push(this.#entryOf(kv));
    }
    return { entries: page, next: null };
  }

  /** Iterates over the names and values in key order, all at one revision. Streams and locks are left out. */
  async *entries(
    options: Omit<RangeOptions, "keysOnly" | "skipStreams"> = NO_OPTIONS,
  ): AsyncGenerator<[name: string, value: Output], void, undefined> {
    // The limit counts values, so it is applied here. It still bounds each request.
    const given = { ...options };
    const limit = toCount("limit", given.limit, 0);
    const pageSize = limit > 0 ? Math.min(limit, given.pageSize || limit) : given.pageSize;
    const query = { ...options, limit: 0, pageSize, skipStreams: true };
    let count = 0;
    for await (const kv of this.#client.range({ prefix: this.#prefix }, query)) {
      if (this.#isOfLock(kv) || kv.key.endsWith(TYPES_KEY)) continue;
      yield this.#entryOf(kv);
      count += 1;
      if (count === limit) return;
    }
  }

  /**
   * Recognizes the entry of a lock or election. A key with a valid value is listed all the same, because programs also
   * name records after their leases, and list an election's candidates.
   */
  #isOfLock(kv: KeyValue<string>): boolean {
    if (!namesLease(kv.key.slice(kv.key.lastIndexOf("/") + 1), kv.lease)) return false;
    try {
      this.#decode(kv);
      return false;
    } catch {
      return true;
    }
  }

  #entryOf(kv: KeyValue<string>): [name: string, value: Output] {
    return [kv.key.slice(this.#prefix.length), this.#decode(kv)];
  }

  #keyOf(name: string): string {
    return this.#prefix + toText("name", name);
  }

  /** A record that serves as its own options has the name, whereas the client recognizes it by the key. */
  #withKey<Options extends object>(name: string, options: Options): Options {
    if (options === NO_OPTIONS || !isRecordOf(Object(options) as object, name)) return options;
    return { ...options, key: this.#keyOf(name) };
  }

  #decodeIn(tx: Stm, kv: KeyValue<string>): Output {
    const value = this.#decode(kv);
    if (this.#schema === null || jsonOf(value) === kv.text()) ALTERED.get(tx)?.delete(kv.key);
    else ALTERED.set(tx, (ALTERED.get(tx) ?? new Map<string, Uint8Array>()).set(kv.key, kv.value));
    return value;
  }

  #encodeIn(tx: Stm, key: string, value: Input): string {
    const [json, stored] = [encodeJson(value, this.#schema), ALTERED.get(tx)?.get(key)];
    return stored === undefined || this.#schema === null ? json : withUntouched(stored, json, this.#schema);
  }

  #decode({ key, value }: KeyValue<string>): Output {
    return decodeJson(value, this.#schema, `the value of ${JSON.stringify(key)}`);
  }
}

/** A program in another language may have stored a number, such as a 64-bit id, that a write would put back rounded. */
function refuseRounding(read: KeyValue | null, isWritten: (number: string) => boolean = () => true): void {
  const number = read === null ? undefined : inexactNumbersIn(read.value).find(isWritten);
  if (read === null || number === undefined) return;
  const subject = `the value of ${JSON.stringify(Buffer.from(read.key).toString())}`;
  const message = `${subject} has ${number.slice(0, 40)}, which JavaScript cannot hold exactly: put() it as a string`;
  throw new RaftKvError("INVALID_VALUE", message);
}

/** Both bounds exclude the cursor's key: `end` is exclusive, and appending a zero byte gives the next possible key. */
function boundPast(cursorKey: string, { isDescending }: { readonly isDescending: boolean }) {
  return isDescending ? { end: cursorKey } : { start: `${cursorKey}\0` };
}

function toText(what: string, given: unknown): string {
  if (typeof given === "string") return given;
  throw invalid(`the ${what} is of type ${typeof given}: a string is expected`);
}
