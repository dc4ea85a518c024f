import { statSync } from "node:fs";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Context } from "../context.js";
import { usageError } from "../errors.js";
import { unescapeText } from "../input/arguments.js";
import { fileArgument } from "../input/directory-argument.js";
import { formatDuration } from "../input/duration.js";
import { askPassword, readPassword } from "../input/password.js";

/** Every command that talks to a cluster takes these arguments; see commands/options.ts. */
export interface LoginArguments {
  readonly user?: string | undefined;
  readonly passwordFile?: string | undefined;
}

export interface Login {
  readonly user: string;
  readonly password: string;
}

/** A secret store changes the password first and the file afterwards, which takes Kubernetes up to a minute and a half. */
const RENEWAL_MS = 120_000;
const LOOK_MS = 200;

/** A command that talks to the cluster several times asks for the password once. */
const FOUND = new WeakMap<LoginArguments, Promise<Login | null>>();
/** A password file is missing for a moment while it is replaced, so a command remembers that it had a regular one. */
const HAD_FILE = new WeakSet<LoginArguments>();

/** Who the command logs in as; null for nobody, or for whom its certificate names. @throws {CliError} USAGE. */
export function findLogin(argv: LoginArguments, context: Context): Promise<Login | null> {
  const login = FOUND.get(argv) ?? readLogin(argv, context);
  FOUND.set(argv, login);
  return login;
}

/** As `findLogin`, with the password that the file has now. While that is missing or half written, the last one counts. */
export async function latestLogin(argv: LoginArguments, context: Context): Promise<Login | null> {
  const last = await findLogin(argv, context);
  if (last === null || !hasPasswordFile(argv, context)) return last;
  const login = await readLogin(argv, context).catch(() => last);
  FOUND.set(argv, Promise.resolve(login));
  return login;
}

/**
 * Waits until the file has another password than one that has worked and is refused now.
 * @returns false if there is no such file, or it stays as it is.
 */
export async function awaitNewPassword(
  argv: LoginArguments,
  context: Context,
  refused: Login,
  signal?: AbortSignal,
): Promise<boolean> {
  const isNew = async (): Promise<boolean> =>
    (await latestLogin(argv, context))?.password !== refused.password;
  if (await isNew()) return true;
  if (!hasPasswordFile(argv, context)) return false;
  const waiting = `waiting up to ${formatDuration(RENEWAL_MS)} for a new one in its file`;
  context.err.write(`warning: the password of ${refused.user} is refused; ${waiting}\n`);
  for (const endMs = performance.now() + RENEWAL_MS; performance.now() < endMs;) {
    await sleep(LOOK_MS, null, { signal });
    if (await isNew()) return true;
  }
  return false;
}

/** Only a regular file can be read again. A pipe, as of `<(pass show raftkv)`, would be empty or block. */
export function hasPasswordFile(argv: LoginArguments, context: Context): boolean {
  const file = passwordFileOf(argv, context);
  if (file === null || file.text === "-") return false;
  try {
    const isFile = statSync(fileArgument(context, file.setting, file.text)).isFile();
    if (isFile) HAD_FILE.add(argv);
    return isFile;
  } catch {
    return HAD_FILE.has(argv);
  }
}

async function readLogin(argv: LoginArguments, context: Context): Promise<Login | null> {
  const named = given("--user", argv.user, "RAFTKV_USER", context);
  const file = passwordFileOf(argv, context);
  if (named === null && argv.passwordFile !== undefined)
    throw usageError("--password-file goes with --user, or RAFTKV_USER");
  if (named === null) return null;
  const user = withoutPassword(named.setting, named.text);
  // This notes the file's kind while it is there.
  hasPasswordFile(argv, context);
  const password =
    file === null
      ? await askPassword(context, `password of ${user}: `, "--password-file or RAFTKV_PASSWORD_FILE")
      : await readPassword(context, file.setting, file.text);
  return { user, password };
}

/** etcdctl takes `name:password`, which every process of the machine can read. @throws {CliError} USAGE, which shows neither. */
export function withoutPassword(setting: string, name: string): string {
  if (!name.includes(":")) return name;
  throw usageError(
    `${setting} has a colon: give the name alone, and the password by a file or at the prompt`,
  );
}

/** Standard input, for a command that reads its data there. @throws {CliError} USAGE: the password is to come from there. */
export function dataInput(argv: LoginArguments, context: Context): Readable {
  const file = passwordFileOf(argv, context);
  if (file?.text !== "-") return context.input;
  throw usageError(
    `${file.setting} is -, and this command needs standard input for something else: name a file`,
  );
}

/** The headers of an HTTP request (RFC 7617). */
export function headersOf(login: Login | null): Record<string, string> {
  if (login === null) return {};
  return { authorization: `Basic ${Buffer.from(`${login.user}:${login.password}`).toString("base64")}` };
}

/** The node does not know how its client is told who it is. */
export function withLoginHint(code: string, message: string): string {
  return code === "UNAUTHENTICATED" ? `${message}; log in with --user, or RAFTKV_USER` : message;
}

function passwordFileOf(argv: LoginArguments, context: Context): ReturnType<typeof given> {
  return given("--password-file", argv.passwordFile, "RAFTKV_PASSWORD_FILE", context);
}

/** A flag goes before its variable, and an empty variable counts as none. */
function given(
  option: string,
  typed: string | undefined,
  variable: string,
  { env }: Context,
): { readonly setting: string; readonly text: string } | null {
  if (typed === "") throw usageError(`${option} is empty`);
  if (typed !== undefined) return { setting: option, text: unescapeText(typed) };
  const text = env[variable]?.trim() ?? "";
  return text === "" ? null : { setting: variable, text };
}
