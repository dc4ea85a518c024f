// As in etcdctl, `--key FILE` is the TLS private key. yargs would store it under the same name as the positional
// `<key>`, so the option is renamed to `--tls-key` for parsing, and renamed back in help texts and errors.
const TYPED = "--key";
const PARSED = "--tls-key";

/** Renames `--tls-key` back to `--key` in the output of yargs, keeping the help columns aligned. */
export function showKeyOption(text: string): string {
  return text
    .replaceAll(`${PARSED}  `, `${TYPED}${" ".repeat(PARSED.length - TYPED.length)}  `)
    .replaceAll(PARSED, TYPED);
}
