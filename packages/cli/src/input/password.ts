import { createReadStream, openSync } from "node:fs";
import { Writable } from "node:stream";
import type { Readable } from "node:stream";
import { unescapeText } from "./arguments.js";
import type { Context } from "../context.js";
import { fileArgument } from "./directory-argument.js";
import { endBy } from "../ending-signals.js";
import { usageError } from "../errors.js";
import { decodeText, encodingOf, whyNoText } from "./text.js";

/** A file that is larger holds something else. The limit of a password itself is the client's. */
const FILE_BYTES_MAX = 64 * 1024;

/**
 * Reads a password from a file, or from standard input for `-`. A byte-order mark and blank lines at the end are no part of it; blanks in its line are.
 * @throws {CliError} USAGE, which shows neither the contents nor the name: that may be the password, given by mistake.
 */
export async function readPassword(context: Context, setting: string, path: string): Promise<string> {
  const what = path === "-" ? `standard input (${setting})` : `the file of ${setting}`;
  let bytes = Buffer.alloc(0);
  try {
    const source = path === "-" ? context.input : createReadStream(fileArgument(context, setting, path));
    for await (const chunk of source) {
      bytes = Buffer.concat([bytes, Buffer.from(chunk as Uint8Array)]);
      if (bytes.length > FILE_BYTES_MAX) break;
    }
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    throw usageError(
      `${what} cannot be read (${code}): the name of a file with the password is wanted, or -`,
    );
  }
  if (bytes.length > FILE_BYTES_MAX) throw usageError(`${what} is too long for a password`);
  const encoding = encodingOf(bytes);
  const text = decodeText(bytes, encoding);
  if (text === null) throw usageError(`${what} ${whyNoText(encoding)}`);
  const [password = "", ...rest] = text.split(/[\r\n]/);
  if (rest.some((line) => line.trim() !== ""))
    throw usageError(`${what} has several lines: a password is one`);
  if (password === "") throw usageError(`${what} is empty`);
  return password;
}

/**
 * Asks at the terminal, which shows nothing of what is typed.
 * @param instead is the option that helps where there is no terminal.
 * @throws {CliError} USAGE.
 */
export async function askPassword(context: Context, question: string, instead: string): Promise<string> {
  const terminal = await openTerminal(context);
  if (terminal === null) throw usageError(`there is no terminal to ask for a password: give ${instead}`);
  const { createInterface } = await import("node:readline");
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  // This turns the echo off, so it comes before the question.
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

/** Standard input may carry the command's data while a person sits at the terminal. */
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

/** The password that a user is to get. A typed one is asked for twice. @throws {CliError} USAGE. */
export async function newPassword(context: Context, user: string, file: string | undefined): Promise<string> {
  const option = "--new-password-file";
  if (file !== undefined) return readPassword(context, option, unescapeText(file));
  const password = await askPassword(context, `new password of ${user}: `, option);
  // readline turns all bytes that are no UTF-8 into this character, so different passwords would become one.
  if (password.includes("\uFFFD")) throw usageError("the terminal does not send UTF-8: nothing was changed");
  if (password === (await askPassword(context, "once more: ", option))) return password;
  throw usageError("the two passwords differ: nothing was changed");
}
