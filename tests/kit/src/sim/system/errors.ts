/** Returns an error like those of Node's system calls. It has no stack trace, which would be costly and show only stand-ins. */
export function systemError(code: string, subject: string): NodeJS.ErrnoException {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  const error = Object.assign(new Error(`${code}: ${subject}`), { code });
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}
