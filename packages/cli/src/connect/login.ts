import { statSync } from "node:fs";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Context } from "@raftkv/base/command";
import { formatDuration, usageError } from "@raftkv/base/command";
import type { Login } from "@raftkv/launcher";
import { isStandardInput } from "../input/files/standard-input.js";
import { fileArgument } from "../input/directory-argument.js";
import { askPassword, readPassword } from "../input/password.js";

export interface LoginArguments {
  readonly user?: string | undefined;
  readonly passwordFile?: string | undefined;
}

/** How long to wait for a rotated password to reach its file. Kubernetes can take 90 seconds to update a secret. */
const RENEWAL_MS = 120_000;
const POLL_MS = 200;

/** Caches the login, so that a command asks for the password only once. */
const CACHED_LOGINS = new WeakMap<LoginArguments, Promise<Login | null>>();
/**
 * The commands whose password came from a regular file. The file may be missing for a moment while it is replaced, and
 * this set lets `hasPasswordFile` still return true during that moment.
 */
const HAD_FILE = new WeakSet<LoginArguments>();

/** Returns the user and password, or null if no user was given. @throws {CliError} USAGE. */
export function findLogin(argv: LoginArguments, context: Context): Promise<Login | null> {
  const login = CACHED_LOGINS.get(argv) ?? readLogin(argv, context);
  CACHED_LOGINS.set(argv, login);
  return login;
}

/** Like `findLogin`, but rereads the password file. Keeps the previous password if the file cannot be read. */
export async function latestLogin(argv: LoginArguments, context: Context): Promise<Login | null> {
  const previousLogin = await findLogin(argv, context);
  if (previousLogin === null || !hasPasswordFile(argv, context)) return previousLogin;
  const login = await readLogin(argv, context).catch(() => previousLogin);
  CACHED_LOGINS.set(argv, Promise.resolve(login));
  return login;
}

/** Waits for the password file to change after a rejection. Returns false if there is no file or time runs out. */
export async function awaitNewPassword(
  argv: LoginArguments,
  context: Context,
  refusedLogin: Login,
  signal?: AbortSignal,
): Promise<boolean> {
  const isNew = async (): Promise<boolean> =>
    (await latestLogin(argv, context))?.password !== refusedLogin.password;
  if (await isNew()) return true;
  if (!hasPasswordFile(argv, context)) return false;
  const waiting = `waiting up to ${formatDuration(RENEWAL_MS)} for a new one in its file`;
  context.err.write(`warning: the password of ${refusedLogin.user} is refused; ${waiting}\n`);
  for (const endMs = performance.now() + RENEWAL_MS; performance.now() < endMs;) {
    await sleep(POLL_MS, null, { signal });
    if (await isNew()) return true;
  }
  return false;
}

/** Checks whether the password comes from a regular file, and so can be reread. A pipe can be read only once. */
export function hasPasswordFile(argv: LoginArguments, context: Context): boolean {
  const file = passwordFileOf(argv, context);
  if (file === null || isStandardInput(file.text)) return false;
  try {
    const isFile = statSync(fileArgument(context, file.setting, file.text)).isFile();
    if (isFile) HAD_FILE.add(argv);
    return isFile;
  } catch {
    return HAD_FILE.has(argv);
  }
}

async function readLogin(argv: LoginArguments, context: Context): Promise<Login | null> {
  const userSetting = flagOrVariable("--user", argv.user, "RAFTKV_USER", context);
  const file = passwordFileOf(argv, context);
  if (userSetting === null && argv.passwordFile !== undefined)
    throw usageError("--password-file requires --user or RAFTKV_USER");
  if (userSetting === null) return null;
  const user = withoutPassword(userSetting.setting, userSetting.text);
  // This call records in `HAD_FILE` that the file is regular.
  hasPasswordFile(argv, context);
  const password =
    file === null
      ? await askPassword(context, `password of ${user}: `, "--password-file or RAFTKV_PASSWORD_FILE")
      : await readPassword(context, file.setting, file.text);
  return { user, password };
}

/** Rejects etcdctl's `name:password` form, because other processes can read arguments. @throws {CliError} USAGE. */
export function withoutPassword(setting: string, name: string): string {
  if (!name.includes(":")) return name;
  throw usageError(
    `${setting} has a colon: give the name alone, and the password by a file or at the prompt`,
  );
}

/** Returns standard input for the command's data. @throws {CliError} USAGE if the password is also read from it. */
export function dataInput(argv: LoginArguments, context: Context): Readable {
  const file = passwordFileOf(argv, context);
  if (file === null || !isStandardInput(file.text)) return context.input;
  throw usageError(
    `${file.setting} is -, and this command reads its data from standard input: put the password in a file`,
  );
}

/** Appends advice on how to log in from the command line to an UNAUTHENTICATED message. */
export function withLoginHint(code: string, message: string): string {
  return code === "UNAUTHENTICATED"
    ? `${message}; a login by password takes --user, or RAFTKV_USER`
    : message;
}

function passwordFileOf(argv: LoginArguments, context: Context): ReturnType<typeof flagOrVariable> {
  return flagOrVariable("--password-file", argv.passwordFile, "RAFTKV_PASSWORD_FILE", context);
}

/** Returns the value of a flag, or otherwise of its variable. An empty variable counts as unset. */
function flagOrVariable(
  option: string,
  typed: string | undefined,
  variable: string,
  { env }: Context,
): { readonly setting: string; readonly text: string } | null {
  if (typed === "") throw usageError(`${option} is empty`);
  if (typed !== undefined) return { setting: option, text: typed };
  const text = env[variable]?.trim() ?? "";
  return text === "" ? null : { setting: variable, text };
}
