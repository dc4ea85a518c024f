/** The top-level commands by the heading under which `raftkv --help` lists them. */
const GROUPS = {
  "Try it:": ["cluster", "chaos", "completion"],
  "Work with data:": [
    "kv",
    "config",
    "stream",
    "queue",
    "lease",
    "lock",
    "elect",
    "register",
    "export",
    "import",
  ],
  "Deploy:": ["setup", "node"],
  "Operate:": ["member", "leader", "auth", "user", "role", "quota", "admin"],
  "Recover:": ["recover", "backup", "snapshot"],
  "Inspect:": ["status", "health", "top", "bench", "routes", "wal"],
};

/** Sorts the commands of the top-level help under headings, which yargs can do only for options. */
export function groupCommands(help: string): string {
  if (!help.startsWith("raftkv <command>")) return help;
  return help.replace(/^Commands:\n((?: .*\n)+)/m, (_, list: string) => {
    // An entry takes several lines on a narrow terminal.
    const entries = list.split(/^(?= {2}raftkv\s)/m);
    const entryOf = (name: string) => entries.find((entry) => entry.startsWith(`  raftkv ${name} `));
    const groups = Object.entries(GROUPS).map(
      ([heading, names]) => `${heading}\n${names.map(entryOf).join("")}`,
    );
    // On a very narrow one even the names are wrapped, and the list stays as it is.
    return Object.values(GROUPS).flat().every(entryOf) ? groups.join("\n") : `Commands:\n${list}`;
  });
}
