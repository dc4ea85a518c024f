import { invalid } from "../base/invalid.js";
import type { KeyValueClient } from "../kv/key-value-client.js";
import type { StmBody } from "./stm-attempt.js";
import type { KeyValue } from "../model/key-value.js";
import { put } from "../model/operations.js";
import type { Operation, PutFields } from "../model/operations.js";
import type { PutOptions } from "../model/key-options.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import type { RangeOptions } from "../kv/range-query.js";
import { decodeJson, encodeJson, toSchema } from "../model/schema.js";
import type { Schema } from "../model/schema.js";

type Client = KeyValueClient & {
  stm<Result>(body: StmBody<Result>, options?: RequestOptions): Promise<Result>;
};

export interface JsonOptions<Input = unknown, Output = Input> {
  /** Is put in front of every name to form its key. Defaults to no prefix. */
  readonly prefix?: string;
  /** Checks every value that is written or read, and gives the values their type. */
  readonly schema?: Schema<Input, Output>;
}

const JSON_OPTIONS = new OptionNames<JsonOptions>({ prefix: true, schema: true });

/** The JSON values under a prefix. Besides the errors of the client's calls, every method can fail with INVALID_VALUE. */
export class JsonValues<Input = unknown, Output = Input> {
  readonly #client: Client;
  readonly #prefix: string;
  readonly #schema: Schema<Input, Output> | null;

  /** Use `client.json`. */
  constructor(client: Client, options: JsonOptions<Input, Output>) {
    JSON_OPTIONS.check("json", options);
    this.#client = client;
    this.#prefix = toText("prefix", options.prefix ?? "");
    this.#schema = toSchema(options.schema);
  }

  /** Returns the value, or null if the key does not exist. */
  async get(name: string, options: GetOptions = NO_OPTIONS): Promise<Output | null> {
    const kv = await this.#client.get(this.#keyOf(name), options);
    return kv === null ? null : this.#decode(kv);
  }

  async put(
    name: string,
    value: Input,
    options: Omit<PutOptions, "previous"> = NO_OPTIONS,
  ): Promise<{ readonly revision: number }> {
    return this.#client.put(this.#keyOf(name), encodeJson(value, this.#schema), options);
  }

  /** Creates the same put as an operation for a transaction of the client that this object came from. */
  operation(name: string, value: Input, fields: PutFields = NO_OPTIONS): Operation<string> {
    return put(this.#keyOf(name), encodeJson(value, this.#schema), fields);
  }

  /** Returns whether the key existed. */
  async delete(name: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    return (await this.#client.delete(this.#keyOf(name), options)).deleted > 0;
  }

  /**
   * Atomically replaces a value with the result of `change`, and returns that result. As in `stm`, `change` runs again
   * after a conflict. The key keeps its TTL or lease.
   */
  update(
    name: string,
    change: (value: Output | null) => Input | Promise<Input>,
    options: RequestOptions = NO_OPTIONS,
  ): Promise<Input> {
    return this.#client.stm(async (tx) => {
      const key = this.#keyOf(name);
      const kv = await tx.get(key);
      const value = await change(kv === null ? null : this.#decode(kv));
      tx.put(key, encodeJson(value, this.#schema), { keepTtl: kv !== null });
      return value;
    }, options);
  }

  /** Iterates over the names and values in key order, all at one revision. Streams under the prefix are left out. */
  async *entries(
    options: Omit<RangeOptions, "keysOnly" | "skipStreams"> = NO_OPTIONS,
  ): AsyncGenerator<[name: string, value: Output], void, undefined> {
    const keys = this.#client.range({ prefix: this.#prefix }, { ...options, skipStreams: true });
    for await (const kv of keys) yield [kv.key.slice(this.#prefix.length), this.#decode(kv)];
  }

  #keyOf(name: string): string {
    return this.#prefix + toText("name", name);
  }

  #decode({ key, value }: KeyValue<string>): Output {
    return decodeJson(value, this.#schema, `the value of ${JSON.stringify(key)}`);
  }
}

function toText(what: string, given: unknown): string {
  if (typeof given === "string") return given;
  throw invalid(`the ${what} is of type ${typeof given}: a string is expected`);
}
