import { createReadStream, openSync } from "node:fs";
import { Writable } from "node:stream";
import type { Readable } from "node:stream";
import { NOT_TEXT, decodeText } from "@raftkv/base";
import { endBy } from "@raftkv/launcher";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { fileArgument } from "./directory-argument.js";
import { isStandardInput } from "./files/standard-input.js";

/** The size limit for a password file. The client library enforces a smaller limit on the password itself. */
const FILE_BYTES_MAX = 64 * 1024;

/**
 * Reads a password from a file, or from standard input for `-`. A byte-order mark and trailing blank lines are dropped,
 * but spaces in the password's line are kept.
 * @throws {CliError} USAGE. The message omits the path, in case the user passed the password itself by mistake.
 */
export async function readPassword(context: Context, setting: string, path: string): Promise<string> {
  const what = isStandardInput(path) ? `standard input (${setting})` : `the file of ${setting}`;
  let bytes = Buffer.alloc(0);
  try {
    const source = isStandardInput(path)
      ? context.input
      : createReadStream(fileArgument(context, setting, path));
    for await (const chunk of source) {
      bytes = Buffer.concat([bytes, Buffer.from(chunk as Uint8Array)]);
      if (bytes.length > FILE_BYTES_MAX) break;
    }
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    throw usageError(`${what} cannot be read (${code}): expected the name of a password file, or -`);
  }
  if (bytes.length > FILE_BYTES_MAX) throw usageError(`${what} is too long for a password`);
  const text = decodeText(bytes);
  if (text === null) throw usageError(`${what} ${NOT_TEXT}`);
  const [password = "", ...rest] = text.split("\n");
  if (rest.some((line) => line.trim() !== ""))
    throw usageError(`${what} has several lines: a password is a single line`);
  if (password === "") throw usageError(`${what} is empty`);
  return password;
}

/** Prompts for a password without echo. `instead` names the option that the error suggests if there is no terminal. */
export async function askPassword(context: Context, question: string, instead: string): Promise<string> {
  const terminal = await openTerminal(context);
  if (terminal === null)
    throw Object.assign(usageError(`there is no terminal to ask for a password: give ${instead}`), {
      lacksPassword: true,
    });
  const { createInterface } = await import("node:readline");
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  // Creating the interface turns echo off, so it must happen before the prompt is printed.
  const lines = createInterface({ input: terminal, output, terminal: true, historySize: 0 });
  context.err.write(question);
  const password = await new Promise<string>((resolve) => {
    lines.once("line", resolve).once("close", () => resolve(""));
    lines.once("SIGINT", () => {
      lines.close();
      endBy("SIGINT");
    });
  });
  lines.close();
  if (terminal !== context.input) terminal.destroy();
  context.err.write("\n");
  if (password === "") throw usageError("no password was typed");
  return password;
}

/** Returns the terminal, or null. It falls back to /dev/tty, since standard input may carry the command's data. */
async function openTerminal({ err, input }: Context): Promise<Readable | null> {
  if ((input as { isTTY?: boolean }).isTTY === true) return input;
  if (err.isTTY !== true) return null;
  const { ReadStream } = await import("node:tty");
  try {
    return new ReadStream(openSync("/dev/tty", "r"));
  } catch {
    return null;
  }
}

/** Reads a new password from `file`, or prompts for it twice. @throws {CliError} USAGE. */
export async function newPassword(context: Context, user: string, file: string | undefined): Promise<string> {
  const option = "--new-password-file";
  if (file !== undefined) return readPassword(context, option, file);
  const password = await askPassword(context, `new password of ${user}: `, option);
  // readline turns every invalid UTF-8 sequence into U+FFFD, so two different passwords could become the same string.
  if (password.includes("\uFFFD")) throw usageError("the terminal does not send UTF-8: nothing was changed");
  if (password === (await askPassword(context, "repeat the password: ", option))) return password;
  throw usageError("the two passwords differ: nothing was changed");
}
