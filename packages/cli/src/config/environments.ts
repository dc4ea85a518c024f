import type { Context } from "../base/context.js";
import { isRefusal } from "../export/naming.js";
import { RETRY_MS, pause, statesOf, warningOnce } from "./follow.js";
import type { FollowArguments, State } from "./follow.js";
import type { Wanted } from "./restarter.js";
import { unlessSet, variablesOf } from "./variables.js";

/**
 * Yields a program's environment at the start and after each change. Keys with a lease are left out, or a program that
 * registers itself under the prefix would be restarted for ever.
 */
export async function* environmentsOf(
  context: Context,
  argv: FollowArguments,
  prefix: string,
  signal: AbortSignal,
): AsyncGenerator<Wanted, void, undefined> {
  const warn = warningOnce(context);
  for await (const state of statesOf(context, argv, prefix, signal)) {
    const leased = await leasedKeys(state, prefix, { consistency: argv.consistency, signal });
    if (leased === null) continue;
    const settings = [...state.values].filter(([name]) => !leased.has(prefix + name));
    if (settings.length === 0) warn(`there are no settings under ${JSON.stringify(prefix)}`);
    const variables = variablesOf(settings, warn);
    yield { client: state.client, env: unlessSet(variables, context.env) };
  }
}

/** A mirror does not know the leases. Returns null if the client was closed, since a new one brings a new state. */
async function leasedKeys(
  { client, revision: wanted }: State,
  prefix: string,
  options: Pick<FollowArguments, "consistency"> & { readonly signal: AbortSignal },
): Promise<Set<string> | null> {
  for (let revision = wanted; !options.signal.aborted; await pause(RETRY_MS, options.signal)) {
    try {
      const { entries } = await client.getRange(
        { prefix },
        { ...options, revision, keysOnly: true, skipStreams: true },
      );
      return new Set(entries.filter(({ lease }) => lease !== 0).map(({ key }) => key));
    } catch (error) {
      if (!isRefusal(error) || error.code === "CLOSED") break;
      if (error.code === "COMPACTED") revision = 0;
    }
  }
  return null;
}
