/** Returns an error like those of Node's system calls. */
export function systemError(code: string, subject: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${subject}`), { code });
}
