/** The number of leading bytes that suffice to recognize every kind. */
export const HEAD_BYTES = 512;

export interface FileKind {
  readonly id: "snapshot" | "export" | "etcd-json" | "etcd-database" | "gzip";
  /** What the file is and what to do with it, as the end of a sentence that begins with "FILE is". */
  readonly says: string;
}

const FROM_ETCD = "`raftkv import --from-etcd HOST:PORT`";

/** How each kind begins, with a character for each byte, after any byte-order mark. */
const KINDS: readonly (FileKind & { readonly start: RegExp })[] = [
  {
    id: "snapshot",
    start: /^raftkv-snapshot crc32=/,
    says: "a snapshot: create a new cluster from it with `raftkv snapshot restore`",
  },
  {
    id: "export",
    start: /^\s*\{[^{}]*"format"\s*:\s*"raftkv-export"/,
    says: "an export: load it into a running cluster with `raftkv import`",
  },
  {
    id: "etcd-json",
    start: /^\s*\{[^{}]*"(?:header"\s*:\s*\{\s*"(?:cluster_id|member_id|revision)"|kvs"\s*:\s*\[)/,
    says: "JSON from etcdctl: load it into a running cluster with `raftkv import`",
  },
  {
    id: "etcd-database",
    start: /^.{16}\xed\xda\f\xed/s,
    says: `a snapshot or database of etcd (bbolt): start etcd on it, after \`etcdutl snapshot restore\`, and copy its keys with ${FROM_ETCD}`,
  },
  // oxlint-disable-next-line no-control-regex -- the signature begins with a control character
  { id: "gzip", start: /^\x1f\x8b\x08/, says: "compressed with gzip: unpack it with `gzip -dc`" },
];

/** Recognizes a file by its first `HEAD_BYTES`. Every command takes its diagnosis of a wrong file from here. */
export function kindOf(head: Buffer): FileKind | null {
  const text = head.toString("latin1", 0, HEAD_BYTES).replace(/^\xef\xbb\xbf/, "");
  return KINDS.find(({ start }) => start.test(text)) ?? null;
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
