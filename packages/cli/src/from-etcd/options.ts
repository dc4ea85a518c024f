import type { Argv } from "yargs";
import { flagOption, textOption } from "../commands/options.js";
import { usageError } from "../errors.js";
import { bytesOf } from "../input/arguments.js";

/** How far above etcd's revision the target starts. etcd will not advance this far during an import. */
export const BUMP_REVISION = 1_000_000_000;

export interface FromEtcdArguments {
  readonly fromEtcd: string | undefined;
  readonly fromPrefix: string | undefined;
  readonly follow: boolean;
  readonly replace: boolean;
  readonly bumpRevision: string | undefined;
  readonly fromCacert: string | undefined;
  readonly fromCert: string | undefined;
  readonly fromKey: string | undefined;
  readonly fromUser: string | undefined;
}

export function fromEtcdOptions<T>(parser: Argv<T>) {
  return parser
    .option("from-etcd", textOption("copy the keys and leases of the etcd at HOST:PORT,… instead of a file"))
    .option(
      "from-prefix",
      textOption("copy only the keys that begin with this, and leave all others of the cluster alone"),
    )
    .option("follow", flagOption("then copy etcd's changes until Ctrl-C"))
    .option("replace", flagOption("copy etcd over a cluster with keys, and delete those that etcd lacks"))
    .option("bump-revision", textOption("begin so many revisions above etcd's", String(BUMP_REVISION)))
    .option("from-cacert", textOption("talk to etcd over TLS, and trust this CA"))
    .option("from-cert", textOption("the certificate to show to etcd"))
    .option("from-key", textOption("its private key"))
    .option("from-user", textOption("etcd's user; $RAFTKV_FROM_PASSWORD has the password"));
}

/**
 * Returns the prefix, or null for all keys. An empty prefix is rejected: it may come from an unset shell variable, and
 * `--replace` would then delete everything.
 */
export function prefixOf({ fromPrefix }: FromEtcdArguments): Buffer | null {
  if (fromPrefix === "") throw usageError("--from-prefix is empty: leave it out to copy all keys");
  return fromPrefix === undefined ? null : bytesOf(fromPrefix);
}

/** Checks for --from-etcd. @throws {CliError} USAGE if options for a file and for etcd are mixed. */
export function wantsEtcd(
  argv: FromEtcdArguments & { readonly file: string; readonly batch: string | undefined },
): boolean {
  if (argv.fromEtcd !== undefined) {
    if (argv.file !== "-" || argv.batch !== undefined)
      throw usageError("--from-etcd takes no FILE and no --batch; join its endpoints with commas");
    return true;
  }
  const given = Object.entries({
    "--from-prefix": argv.fromPrefix,
    "--follow": argv.follow,
    "--replace": argv.replace,
    "--bump-revision": argv.bumpRevision,
    "--from-cacert": argv.fromCacert,
    "--from-cert": argv.fromCert,
    "--from-key": argv.fromKey,
    "--from-user": argv.fromUser,
  }).find(([, value]) => value !== undefined && value !== false);
  if (given !== undefined) throw usageError(`${given[0]} goes with --from-etcd`);
  return false;
}
