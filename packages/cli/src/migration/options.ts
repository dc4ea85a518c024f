import type { Argv } from "yargs";
import { usageError } from "@raftkv/base/command";
import { flagOption, textOption } from "../input/shared-options.js";
import { bytesOf } from "../input/parsing/arguments.js";
import { wholeNumber } from "../input/numbers.js";

/** How far above etcd's revision the target starts. The gap is so large that etcd cannot catch up during an import. */
export const BUMP_REVISION = 1_000_000_000;

/**
 * Returns the revision to which the target is raised and compacted. A client that has seen etcd's revision `latest`
 * resumes its watch at `latest` + 1, and must get a "compacted" error so that it rereads its keys. Only a revision
 * below the floor causes that error, so the floor is at least `latest` + 2.
 */
export const floorBeyond = (latest: number, bump: number): number => latest + 2 + bump;

export const bumpOf = ({ bumpRevision }: FromEtcdArguments): number | null =>
  bumpRevision === undefined ? null : wholeNumber("--bump-revision", bumpRevision, 1);

export interface FromEtcdArguments {
  readonly state: string | undefined;
  readonly withUsers: boolean;
  readonly fromEtcd: string | undefined;
  readonly fromPrefix: string | undefined;
  readonly follow: boolean;
  readonly replace: boolean;
  readonly yes: boolean;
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
      textOption("copy only keys with this prefix, and leave the cluster's other keys alone"),
    )
    .option("follow", flagOption("keep copying etcd's changes until Ctrl-C"))
    .option(
      "state",
      textOption("remember the import in this file, so that the same command safely resumes it"),
    )
    .option("with-users", flagOption("copy etcd's roles, grants and users too, without passwords"))
    .option("replace", flagOption("allow a cluster that has keys, and delete the keys that are not in etcd"))
    .option(
      "yes",
      flagOption("allow a cluster without authentication, an empty prefix, and an etcd that goes on"),
    )
    .option(
      "bump-revision",
      textOption("how far above etcd's revision the cluster starts", `${BUMP_REVISION}; none for a file`),
    )
    .option("from-cacert", textOption("use TLS for etcd and trust the CA in this PEM file"))
    .option("from-cert", textOption("the client certificate for etcd (PEM)"))
    .option("from-key", textOption("the certificate's private key (PEM)"))
    .option(
      "from-user",
      textOption("log in to etcd as this user, with the password in $RAFTKV_FROM_PASSWORD"),
    );
}

/**
 * Rejects an empty prefix, which may come from an unset shell variable and would make `--replace` delete everything.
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
    "--state": argv.state,
    "--with-users": argv.withUsers,
    "--from-cacert": argv.fromCacert,
    "--from-cert": argv.fromCert,
    "--from-key": argv.fromKey,
    "--from-user": argv.fromUser,
  }).find(([, value]) => value !== undefined && value !== false);
  if (given !== undefined) throw usageError(`${given[0]} requires --from-etcd`);
  return false;
}

export interface ToEtcdArguments extends Record<
  `to${"Etcd" | "Cacert" | "Cert" | "Key" | "User"}`,
  string | undefined
> {
  readonly replace: boolean;
  readonly yes: boolean;
  readonly partial: boolean;
}

export function toEtcdOptions<T>(parser: Argv<T>) {
  return parser
    .option("to-etcd", textOption("copy the keys, leases and times to live to the etcd at HOST:PORT,…"))
    .option("replace", flagOption("delete etcd's keys in the range that the cluster does not have"))
    .option("yes", flagOption("copy protected keys into an etcd without authentication"))
    .option("partial", flagOption("leave out the streams that cannot be copied"))
    .option("to-cacert", textOption("use TLS for etcd and trust the CA in this PEM file"))
    .option("to-cert", textOption("the client certificate for etcd (PEM)"))
    .option("to-key", textOption("the certificate's private key (PEM)"))
    .option("to-user", textOption("log in to etcd as this user, with the password in $RAFTKV_TO_PASSWORD"));
}
