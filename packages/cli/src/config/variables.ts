/** Linux starts no program with a longer `NAME=value` (execve(2)). */
const VARIABLE_BYTES_MAX = 128 * 1024 - 1;

export type Variables = Readonly<Record<string, string>>;

/** Turns settings into environment variables, in which `db/host` is `db_host`. */
export function variablesOf(
  values: Iterable<readonly [string, string]>,
  warn: (text: string) => void,
): Variables {
  const variables = new Map<string, string>();
  for (const [setting, value] of values) {
    const name = setting.replaceAll("/", "_");
    const fits = Buffer.byteLength(`${name}=${value}`) <= VARIABLE_BYTES_MAX;
    if (!fits || !/^[^=\0]+$/.test(name) || value.includes("\0")) {
      warn(
        `the setting ${JSON.stringify(setting)} is left out: a variable has up to 128 KiB, no zero byte, and a name without =`,
      );
      continue;
    }
    if (variables.has(name))
      warn(`two settings give the variable ${name}, and ${JSON.stringify(setting)} wins`);
    variables.set(name, value);
  }
  return Object.fromEntries(variables);
}

/** Leaves out the variables that are set already, since those win. */
export function unlessSet(
  variables: Variables,
  env: Readonly<Record<string, string | undefined>>,
): Variables {
  return Object.fromEntries(Object.entries(variables).filter(([name]) => !Object.hasOwn(env, name)));
}
