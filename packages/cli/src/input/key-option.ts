// `--key FILE` is the private key beside `--cert`, as etcdctl has it, and `<key>` a key of the store. The option parser
// keeps both under the name `key`, and the one would take the other's place. So to it the file is `--tls-key`.
const TYPED = "--key";
const PARSED = "--tls-key";

/** What the parser gets to see of options; what stands behind `--` is none. */
export function hideKeyOption(args: readonly string[]): readonly string[] {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  return args.map((arg, at) => {
    const isKey = at < end && (arg === TYPED || arg.startsWith(`${TYPED}=`));
    return isKey ? PARSED + arg.slice(TYPED.length) : arg;
  });
}

/** What the parser says, as the user knows it. Columns of a help text stay where they are. */
export function showKeyOption(text: string): string {
  return text
    .replaceAll(`${PARSED}  `, `${TYPED}${" ".repeat(PARSED.length - TYPED.length)}  `)
    .replaceAll(PARSED, TYPED);
}
