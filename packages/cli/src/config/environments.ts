import type { Client } from "@raftkv/client";
import { CliError, EXIT } from "@raftkv/base/command";
import { isRefusal } from "../export/naming.js";
import { RETRY_MS, pause, statesOf } from "./follow.js";
import type { Following, State } from "./follow.js";
import { readSettings } from "./settings.js";
import type { Settings } from "./settings.js";
import { idOf } from "./stored.js";
import { unlessSet, variablesOf } from "./variables.js";
import type { Variables } from "./variables.js";

/** A program's environment, and the settings from which it was made. */
export interface Wanted extends Pick<Settings, "revision" | "writtenAt" | "digest"> {
  readonly client: Client;
  readonly env: Variables;
  /** These variables are set already, to other values than their settings have. */
  readonly overridden: readonly string[];
  /** Reads what was wanted at another revision. */
  at(revision: number): Promise<Wanted>;
}

/**
 * Yields a program's environment at the start and after each change. Keys that expire are left out, as by `config show`,
 * or a program that keeps a session or a registration under the prefix would be restarted for ever.
 * @param present holds the variables that are already set.
 * @param isOptional allows an environment without settings.
 * @throws {CliError} KEY_NOT_FOUND if there are no settings at the start, unless they are optional.
 */
export async function* environmentsOf(
  following: Following,
  present: Readonly<Record<string, string | undefined>>,
  isOptional = false,
): AsyncGenerator<Wanted, void, undefined> {
  const { consistency, prefix, warn } = following;
  const wantedOf = (client: Client, { digest, revision, values, writtenAt }: Settings): Wanted => {
    const variables = variablesOf(values, warn);
    const env = unlessSet(variables, present);
    const overridden = Object.keys(variables).filter(
      (name) => !Object.hasOwn(env, name) && present[name] !== variables[name],
    );
    for (const name of overridden) warn(`the variable ${name} is set already, and wins over its setting`);
    const at = async (other: number): Promise<Wanted> =>
      wantedOf(client, await readSettings(client, prefix, { consistency, revision: other }));
    return { client, env, overridden, digest, revision, writtenAt, at };
  };
  let earlier: Settings | null = null;
  let source: Client | null = null;
  for await (const state of statesOf(following)) {
    if (state.spoilt !== null) continue;
    const settings = await newestSettings(state, following);
    if (settings === null) continue;
    for (const name of earlier?.values.keys() ?? []) {
      const { kind, kv } = settings.stored.keys.get(idOf(Buffer.from(prefix + name))) ?? {};
      if (kind === "ttl" || kind === "lease")
        warn(
          `the setting ${JSON.stringify(name)} is left out, because revision ${kv?.modRevision} has made it expire: write it without a time to live or a lease`,
        );
    }
    if (settings.values.size === 0) {
      const lack = `there are no settings under ${JSON.stringify(prefix)}`;
      if (!isOptional && source === null)
        throw new CliError("KEY_NOT_FOUND", EXIT.negative, `${lack}; --optional starts without them`);
      warn(lack);
      // A running program keeps its settings. An empty cluster in place of ours may have registrations already.
      if (!isOptional || state.client !== (source ?? state.client)) continue;
    }
    source = state.client;
    earlier = settings;
    yield wantedOf(state.client, settings);
  }
}

/**
 * Reads the settings anew, because a mirror does not know which keys expire, and on a woken machine it passes through
 * releases that are long undone. Returns null if the client was closed, since a new one brings a new state.
 */
async function newestSettings(
  { client, revision }: State,
  { consistency, prefix, signal, warn }: Following,
): Promise<Settings | null> {
  for (; !signal.aborted; await pause(RETRY_MS, signal)) {
    try {
      const settings = await readSettings(client, prefix, { consistency, signal });
      if (settings.revision >= revision) return settings;
    } catch (error) {
      if (!isRefusal(error) || error.code === "CLOSED") break;
      warn(`the settings cannot be read, and raftkv keeps trying (${error.code})`);
    }
  }
  return null;
}
