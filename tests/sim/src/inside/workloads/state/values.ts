// The part of the workload `history` that reaches its keys through a namespace, as JSON values, and with `stm`.
import { RaftKvError, del, increment } from "@raftkv/client";
import type { Client, JsonValues, Schema } from "@raftkv/client";
import type { ModelKeys } from "@raftkv/kit/model";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { shown } from "../../ledger/agrees.js";
import { all, isRefusal } from "../../ledger/examiner.js";
import type { Step } from "../../ledger/ledger.js";
import type { History } from "./history.js";
import { PREFIX, loggedPut } from "./key-requests.js";

const GROUP = `${PREFIX}a/`;

export const isValid = (text: string): boolean => /^-?\d+$/.test(text) && !text.endsWith("3");

/** Accepts the integers that do not end in 3. */
export const SCHEMA: Schema<unknown, number> = {
  "~standard": {
    version: 1,
    validate: (value) =>
      isValid(JSON.stringify(value)) ? { value: value as number } : { issues: [{ message: "is unlucky" }] },
  },
};

function valuesOf(client: Client): [Client, JsonValues<unknown, number>] {
  const inner = client.namespace(PREFIX);
  return [inner, inner.json({ prefix: GROUP.slice(PREFIX.length), schema: SCHEMA })];
}

function textAt(keys: ModelKeys, key: string): string | null {
  const kv = keys.get(Buffer.from(key));
  return kv === null ? null : Buffer.from(kv.value).toString();
}

export function readValues({ examiner, random, requests }: History, client: Client): Promise<void> {
  const [[, values], key] = [valuesOf(client), requests.key("a")];
  const invalid = { code: "INVALID_VALUE" };
  if (random.chance(0.5))
    return examiner.read(
      { json: key },
      () => values.get(key.slice(GROUP.length)),
      ({ keys }) => {
        const text = textAt(keys, key);
        return text === null ? null : isValid(text) ? Number(text) : invalid;
      },
    );
  const [isPage, order] = [random.chance(0.5), random.pick(["ascending", "descending"] as const)];
  const after = isPage ? key.slice(GROUP.length) : null;
  const list = async (): Promise<unknown> => {
    const entries = isPage
      ? (await values.page({ prefix: "", after, limit: 3, order })).entries
      : await all(values.entries({ limit: 3, order }));
    return entries.map(([name, value]) => [GROUP + name, String(value)]);
  };
  return examiner.read({ json: GROUP }, list, ({ keys }) => {
    const sign = order === "ascending" ? 1 : -1;
    const within = keys
      .in({ start: Buffer.from(GROUP), end: Buffer.from(`${GROUP}~`) })
      .filter((kv) => (after ?? "") === "" || Buffer.compare(kv.key, Buffer.from(key)) === sign);
    const found = (sign === 1 ? within : within.toReversed()).slice(0, 3);
    const entries = found.map((kv) => [kv.key, kv.value].map((bytes) => Buffer.from(bytes).toString()));
    return entries.every(([, text = ""]) => isValid(text)) ? entries : invalid;
  });
}

export async function writeValue(run: History, client: Client): Promise<unknown> {
  const { examiner, random, requests } = run;
  const [[inner, values], key] = [valuesOf(client), requests.key("a")];
  const [name, value, fields] = [key.slice(GROUP.length), requests.number(), requests.lifetime()];
  if (!isValid(String(value))) {
    const answer = await examiner.ask("write", () => values.put(name, value));
    if (!isRefusal(answer)) throw new Error(`the schema lets ${value} pass`);
    return answer;
  }
  const logged = loggedPut(key, String(value), fields);
  const update = async (): Promise<void> => {
    let seen: number | null = null;
    const send = async (): Promise<object> => {
      const result = await values.update(name, (old) => ((seen = old), value)).catch(unlessInvalid);
      return { succeeded: result === value };
    };
    const step = await examiner.write({ then: [{ key: logged.key, value: logged.value }] }, send, succeeded);
    const { kv, previous } = step?.changes[0] ?? {};
    if (kv && kv.lease !== (previous?.lease ?? 0))
      throw new Error(`an update changes the lifetime of ${key}`);
    checkRead(run, step, key, seen === null ? null : String(seen));
  };
  return random.pick<() => Promise<unknown>>([
    () => examiner.write(logged, () => values.put(name, value, fields)),
    () =>
      examiner.write({ then: [logged] }, () =>
        inner
          .txn()
          .then(values.operation(name, value, fields))
          .commit(),
      ),
    () =>
      examiner.write(
        del(key).op,
        async () => ({ deleted: Number(await values.delete(name)) }),
        (result) => ({ deleted: "deleted" in result ? result.deleted : null }),
      ),
    update,
    async () => {
      const take = (): Promise<object> =>
        inner
          .stm(async (tx) => {
            const seen = await values.in(tx).get(name);
            values.in(tx).delete(name);
            return { succeeded: true, seen: JSON.stringify(seen) };
          })
          .catch(unlessInvalid);
      // Two clients may take one key at once, so only what each has read tells their entries apart.
      await examiner.write({ then: [del(key).op] }, take, (result, index) => ({
        ...succeeded(result),
        seen: textAt((run.ledger.steps[index - 1] as Step).keys, key) ?? "null",
      }));
    },
    () =>
      examiner.write(
        { then: [logged] },
        () => inner.stm((tx) => (values.in(tx).put(name, value, fields), { succeeded: true })),
        succeeded,
      ),
  ])();
}

/** The writes must take effect together, and only while the key that was read is unchanged. */
export async function transact(run: History, client: Client): Promise<void> {
  const { examiner, requests } = run;
  const [read, set, counted, deleted] = [
    requests.key(),
    requests.key("a"),
    requests.key("b"),
    requests.key("c"),
  ];
  const [value, fields, by] = [String(requests.number()), requests.lifetime(), requests.incrementFields()];
  let seen: string | null = null;
  const send = (): Promise<object> =>
    client.stm(async (tx) => {
      seen = (await tx.get(read))?.text() ?? null;
      tx.put(set, value, fields);
      tx.increment(counted, by);
      tx.delete(deleted);
      return { succeeded: true };
    });
  const then = [loggedPut(set, value, fields), increment(counted, by).op, del(deleted).op];
  checkRead(run, await examiner.write({ then }, send, succeeded), read, seen);
}

function succeeded(result: object): object {
  return { succeeded: "succeeded" in result && result.succeeded };
}

/** An update that reads an invalid value sends no write. */
function unlessInvalid(error: unknown): never {
  throw error instanceof RaftKvError && error.code === "INVALID_VALUE" ? new NothingDone() : error;
}

function checkRead({ ledger }: History, step: Step | null, key: string, seen: string | null): void {
  if (step === null || step.result?.kind === "refused") return;
  const text = textAt((ledger.steps[step.index - 1] as Step).keys, key);
  if (text !== seen)
    throw new Error(`entry ${step.index} relies on ${shown(seen)} in ${key}, which is ${shown(text)}`);
}
