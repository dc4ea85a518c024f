import type { Context } from "../base/context.js";
import { isRefusal } from "../export/naming.js";
import { RETRY_MS, pause, statesOf, warningOnce } from "./follow.js";
import type { FollowArguments, State } from "./follow.js";
import type { Wanted } from "./restarter.js";
import { readStored } from "./stored.js";
import { unlessSet, variablesOf } from "./variables.js";

/**
 * Yields a program's environment at the start and after each change. Keys that expire are left out, as by `config show`,
 * or a program that keeps a session or a registration under the prefix would be restarted for ever.
 */
export async function* environmentsOf(
  context: Context,
  argv: FollowArguments,
  prefix: string,
  signal: AbortSignal,
): AsyncGenerator<Wanted, void, undefined> {
  const warn = warningOnce(context);
  for await (const state of statesOf(context, argv, prefix, signal)) {
    const others = await otherKeys(state, prefix, { consistency: argv.consistency, signal });
    if (others === null) continue;
    const settings = [...state.values].filter(([name]) => !others.has(prefix + name));
    if (settings.length === 0) warn(`there are no settings under ${JSON.stringify(prefix)}`);
    const variables = variablesOf(settings, warn);
    const env = unlessSet(variables, context.env);
    for (const [name, value] of Object.entries(variables))
      if (!Object.hasOwn(env, name) && context.env[name] !== value)
        warn(`the variable ${name} is set already, and wins over its setting`);
    yield { client: state.client, env };
  }
}

/** A mirror does not know which keys expire. Returns null if the client was closed, since a new one brings a new state. */
async function otherKeys(
  { client, revision: wanted }: State,
  prefix: string,
  options: Pick<FollowArguments, "consistency"> & { readonly signal: AbortSignal },
): Promise<Set<string> | null> {
  for (let revision = wanted; !options.signal.aborted; await pause(RETRY_MS, options.signal)) {
    try {
      const { keys } = await readStored(client, Buffer.from(prefix), { ...options, revision });
      const others = [...keys.values()].filter(({ kind }) => kind !== "setting");
      return new Set(others.map(({ kv }) => Buffer.from(kv.key).toString()));
    } catch (error) {
      if (!isRefusal(error) || error.code === "CLOSED") break;
      if (error.code === "COMPACTED") revision = 0;
    }
  }
  return null;
}
