import { encodingOf } from "./text.js";

/** The number of leading bytes that suffice to recognize every kind. */
export const HEAD_BYTES = 512;

export interface FileKind {
  /** The kinds that some command reads have an id. `text` and `binary` stand for all unknown formats. */
  readonly id?: "snapshot" | "export" | "etcd-json" | "gzip" | "text" | "binary";
  /** What the file is and what to do with it, as the end of a sentence that begins with "FILE is". */
  readonly says: string;
}

const FROM_ETCD = "`raftkv import --from-etcd HOST:PORT`";
const unpack = (command: string): string => `unpack it with \`${command}\``;

/** The signatures of binary formats: the offset, and the bytes there as a pattern over hex digits. */
const BINARY: readonly (readonly [offset: number, hex: RegExp, kind: FileKind])[] = [
  [0, /^1f8b08/, { id: "gzip", says: `compressed with gzip: ${unpack("gzip -dc")}` }],
  [0, /^(?:28b52ffd|5.2a4d18)/, { says: `compressed with zstd: ${unpack("zstd -dc")}` }],
  [0, /^fd377a585a00/, { says: `compressed with xz: ${unpack("xz -dc")}` }],
  [
    0,
    /^425a683[1-9](?:314159265359|177245385090)/,
    { says: `compressed with bzip2: ${unpack("bzip2 -dc")}` },
  ],
  [0, /^04224d18/, { says: `compressed with lz4: ${unpack("lz4 -dc")}` }],
  [0, /^504b(?:0304|0506)/, { says: `a zip archive: ${unpack("unzip")}` }],
  [0, /^377abcaf271c/, { says: `a 7-Zip archive: ${unpack("7z x")}` }],
  [257, /^7573746172(?:00|202000)/, { says: `a tar archive: ${unpack("tar -xf")}` }],
  [
    16,
    /^edda0ced/,
    {
      says: `a snapshot or database of etcd (bbolt): start etcd on it, after \`etcdutl snapshot restore\`, and copy its keys with ${FROM_ETCD}`,
    },
  ],
  [
    0,
    /^(?:5245444953(?:3\d){4}|56414c4b4559(?:3\d){3})/,
    {
      says: "a Redis dump (RDB), which raftkv cannot read: copy the keys from a running Redis with a program",
    },
  ],
  [
    0,
    /^53514c69746520666f726d6174203300/,
    { says: "an SQLite database, which raftkv cannot read: copy its rows with a program" },
  ],
  [
    0,
    /^5241465457414c00/,
    { says: "a segment of a node's log: `raftkv wal` reads the directory that holds it" },
  ],
  [0, /^53616c7465645f5f/, { says: "encrypted with OpenSSL: decrypt it with `openssl enc -d`" }],
  [0, /^(?:8c0d04|85....03|84..03)/, { says: "encrypted with OpenPGP: decrypt it with `gpg --decrypt`" }],
];

/** The beginnings of text formats, after any byte-order mark and white space. The first match counts. */
const TEXT: readonly (readonly [start: RegExp, kind: FileKind])[] = [
  [
    /^raftkv-snapshot crc32=/,
    {
      says: "a snapshot that was converted as if it were text, as PowerShell's `>` does: save it again with `raftkv snapshot save FILE`",
    },
  ],
  [
    /^\{[^{}]*"format"\s*:\s*"raftkv-export"/,
    { id: "export", says: "an export: load it into a running cluster with `raftkv import`" },
  ],
  [
    /^\{[^{}]*"(?:header"\s*:\s*\{\s*"(?:cluster_id|member_id|revision)"|kvs"\s*:\s*\[)/,
    { id: "etcd-json", says: "JSON from etcdctl: load it into a running cluster with `raftkv import`" },
  ],
  [
    /^\{\s*"action"\s*:\s*"get"/,
    { says: `JSON from etcd's v2 API, which raftkv cannot read: ${FROM_ETCD} copies the keys of the v3 API` },
  ],
  [
    /^(?:saved .*: \d+ keys? at revision \d+|\{"file":".*","bytes":\d+,"node":)/,
    {
      says: "the report that `raftkv snapshot save` prints: the snapshot is in the file that the report names",
    },
  ],
  [
    /^(?:<(?:!doctype html|html|head|body|\?xml|Error>)|HTTP\/[\d.]+ \d{3}|\{\s*"error"\s*:)/i,
    {
      says: "a web server's answer (HTML, XML or an error): the download failed, so repeat it with `curl --fail`",
    },
  ],
  [
    /^(?:age-encryption\.org\/|-----BEGIN AGE )/,
    { says: "encrypted with age: decrypt it with `age --decrypt`" },
  ],
  [/^-----BEGIN PGP MESSAGE/, { says: "encrypted with OpenPGP: decrypt it with `gpg --decrypt`" }],
  [/^-----BEGIN /, { says: "a certificate or key in PEM, as --cacert, --cert and --key take it" }],
  [/^version https:\/\/git-lfs/, { says: "a Git LFS pointer: fetch the file itself with `git lfs pull`" }],
  [
    /^(?:cmFmdGt2LXNuYXBzaG90|eyJmb3JtYXQiOiJyYWZ0a3Yt|H4sI)/,
    { says: "encoded in base64: decode it with `base64 -d`" },
  ],
];

const SNAPSHOT: FileKind = {
  id: "snapshot",
  says: "a snapshot: create a new cluster from it with `raftkv snapshot restore`",
};
/** A conversion to text leaves a byte-order mark, zero bytes or a carriage return in the first line. */
const SNAPSHOT_HEAD = /^raftkv-snapshot crc32=(?!\w+ bytes=\d+\r\n)/;

/** Recognizes a file by its first `HEAD_BYTES`. Every command takes its diagnosis of a wrong file from here. */
export function kindOf(head: Buffer): FileKind | null {
  if (SNAPSHOT_HEAD.test(head.toString("latin1", 0, HEAD_BYTES))) return SNAPSHOT;
  const binary = BINARY.find(([offset, hex]) => hex.test(head.toString("hex", offset, offset + 16)));
  if (binary !== undefined) return binary[2];
  const encoding = encodingOf(head);
  if (encoding === "UTF-32") return null;
  // The decoder is lenient, because the head may end within a character.
  const text = new TextDecoder(encoding).decode(head.subarray(0, HEAD_BYTES)).trimStart();
  return TEXT.find(([start]) => start.test(text))?.[1] ?? null;
}

/** Distinguishes text from binary data, for a file that `kindOf` does not know. Returns null if in doubt. */
export function roughKindOf(head: Buffer): FileKind | null {
  const start = head.toString("latin1", 0, HEAD_BYTES);
  // These are the remains of a damaged snapshot or export, which their readers describe better.
  if (/raftkv|"clusterId"/.test(start) || "raftkv-snapshot".startsWith(start)) return null;
  // Text has no control characters but tabs and line ends. The bytes 0x80 to 0x9f are allowed, as parts of UTF-8.
  if (!/[^\P{Cc}\t\n\r\x80-\x9f]/u.test(start))
    return {
      id: "text",
      says: `not a snapshot, but text that begins ${JSON.stringify(head.toString("utf8", 0, 40))}`,
    };
  // Text in UTF-16 or UTF-32 has zero bytes too, but its lines begin with a byte-order mark or a brace.
  if (/^(?:fffe|feff|0000feff|(?:00){0,3}(?:7b|20|0a|0d))/.test(head.toString("hex", 0, 4))) return null;
  return { id: "binary", says: "binary data of no kind that raftkv knows" };
}

/** The entries by which a directory is recognized, and what to do with such a directory. */
const DIRECTORIES: readonly (readonly [entry: string, says: string])[] = [
  [
    "node.json",
    "a node's data directory: `raftkv export --snapshot` reads its last state while the node is stopped",
  ],
  [
    "cluster.json",
    "a local cluster's directory: start it with `raftkv cluster start --dir`, and then use `raftkv snapshot save` or `raftkv export`",
  ],
  ["member", `a data directory of etcd: start etcd on it, and copy its keys with ${FROM_ETCD}`],
];

/** Like `FileKind.says`, for a directory with these entries. */
export function describeDirectory(entries: readonly string[]): string {
  return DIRECTORIES.find(([entry]) => entries.includes(entry))?.[1] ?? "a directory: name a file in it";
}
