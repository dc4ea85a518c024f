// The product must not decide by the words of its own messages, because any rewording would change what it does.

const TEXT = String.raw`(?:[mM]essage|[rR]eason|lastError)(?:Of\(\w+\))?`;
const MATCH = new RegExp(
  [
    String.raw`${TEXT}\??\.(?:includes|startsWith|endsWith|match|search|indexOf)\(`,
    String.raw`\.(?:test|exec)\([\w.?]*${TEXT}(?!\w)`,
    // A field named `reason` often holds a code, so only words with a space count.
    String.raw`(?<!typeof [\w.?]*)${TEXT} [=!]== ["\`][^"\`]* `,
  ].join("|"),
);

/** These files read what another program has written, in this many lines. */
const FOREIGN_WORDS = {
  "cli/src/input/files/backup-source.ts": { lines: 1, of: "LevelDB and the system" },
  "cli/src/input/parsing/usage-errors.ts": { lines: 5, of: "yargs" },
  "cli/src/migration/link.ts": { lines: 3, of: "etcd and Node.js" },
  "cli/src/migration/sides.ts": { lines: 1, of: "etcd" },
  "client/src/queue/failures.ts": { lines: 1, of: "a job's handler" },
  "node/src/group/snapshot/receiver.ts": { lines: 1, of: "LevelDB" },
  "protocol/src/tls/tls-fault.ts": { lines: 3, of: "OpenSSL and Node.js" },
  "store/src/disk/level/level-failure.ts": { lines: 2, of: "LevelDB" },
  "store/src/disk/open-database.ts": { lines: 1, of: "LevelDB" },
};

/** Returns a message for each line of a source file that matches words which `WORDING` does not pin. */
export function matchProblems(path, lines) {
  const file = /^packages\/([^/]+\/src\/.+)$/.exec(path)?.[1];
  if (file === undefined) return [];
  const found = lines.flatMap((line, index) =>
    MATCH.test(line) && !/\bWORDING\./.test(line) ? index + 1 : [],
  );
  if (found.length <= (FOREIGN_WORDS[file]?.lines ?? 0)) return [];
  const mend = "use a code or a field, or list another program's words in scripts/matched-words.mjs";
  return found.map((line) => `${path}:${line} decides by the words of a message: ${mend}`);
}
