// As in etcdctl, `--key FILE` is the TLS private key. yargs would store it under the same name as the positional
// `<key>`, so the option is renamed to `--tls-key` for parsing, and renamed back in help texts and errors.
const TYPED = "--key";
const PARSED = "--tls-key";

export function hideKeyOption(args: readonly string[]): readonly string[] {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  return args.map((arg, at) => {
    const isKey = at < end && (arg === TYPED || arg.startsWith(`${TYPED}=`));
    return isKey ? PARSED + arg.slice(TYPED.length) : arg;
  });
}

/** Renames `--tls-key` back to `--key` in the output of yargs, keeping the help columns aligned. */
export function showKeyOption(text: string): string {
  return text
    .replaceAll(`${PARSED}  `, `${TYPED}${" ".repeat(PARSED.length - TYPED.length)}  `)
    .replaceAll(PARSED, TYPED);
}
