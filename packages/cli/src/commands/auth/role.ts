import { isSingleKey, prefixRange } from "@raftkv/base";
import type { Access, Permission, RoleInfo } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { nonEmptyText, shownBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { END, keyRangeOf, keyRangeOptions, keysOf } from "../../input/key-arguments.js";
import type { KeyArguments } from "../../input/key-arguments.js";
import { bytesFields, sayDone, sayJson, sayTable } from "../../output/output.js";
import { clusterOptions, encodingOption, requiredOperand } from "../../input/shared-options.js";
import { YES, refuseEmptyStart } from "../kv/options.js";
import { namedOptions, withAuth } from "./options.js";

const ACCESSES: readonly Access[] = ["read", "write", "readwrite", "append"];

interface RoleArguments extends ClusterOptions {
  readonly name: string;
}

function keysOptions<T>(parser: Argv<T>) {
  return keyRangeOptions(namedOptions(parser, "role"))
    .positional("key", requiredOperand("a key, or the start of a range"))
    .positional("end", END)
    .option("key-encoding", encodingOption("keys"));
}

/** Describes a key range in the form in which the user most likely entered it. */
function keysText({ end, start }: Permission["range"], encoding: Encoding): string {
  const first = shownBytes(start, encoding);
  if (end === null) return start.length === 0 ? "all keys" : `from ${first}`;
  if (isSingleKey({ start, end })) return `key ${first}`;
  const afterPrefix = prefixRange(start).end;
  if (afterPrefix !== null && Buffer.compare(afterPrefix, end) === 0) return `prefix ${first}`;
  return `from ${first} before ${shownBytes(end, encoding)}`;
}

function roleJson({ name, permissions }: RoleInfo) {
  return {
    name,
    permissions: permissions.map(({ access, range: { end, start } }) => ({
      access,
      ...bytesFields("start", start),
      ...(end === null ? { end: null, endBase64: null } : bytesFields("end", end)),
    })),
  };
}

/** Prints one role, or all roles if `name` is null. */
async function show(
  context: Context,
  argv: ClusterOptions & { readonly keyEncoding: Encoding },
  name: string | null,
): Promise<ExitCode> {
  const roles = await withAuth(context, argv, async (auth, options) =>
    name === null ? auth.roles(options) : [await auth.role(name, options)],
  );
  const rows = roles.flatMap((role) =>
    role.permissions.length === 0
      ? [[role.name, null, null]]
      : role.permissions.map(({ access, range }) => [role.name, access, keysText(range, argv.keyEncoding)]),
  );
  const objects = roles.map(roleJson);
  if (argv.json) sayJson(context, name === null ? objects : objects[0]);
  else await sayTable(context, ["role", "access", "keys"], rows);
  return EXIT.done;
}

async function allow(
  context: Context,
  argv: RoleArguments & KeyArguments & { readonly access: string; readonly yes: boolean },
): Promise<ExitCode> {
  const role = nonEmptyText("NAME", argv.name);
  const keys = keysOf(argv);
  const access = ACCESSES.find((candidate) => candidate === argv.access.toLowerCase());
  if (access === undefined)
    throw usageError(`ACCESS is "${argv.access}", but must be one of ${ACCESSES.join(", ")}`);
  if (!argv.yes) refuseEmptyStart(keys, "allow");
  await withAuth(context, argv, (auth, options) => auth.allow(role, access, keys, options));
  if (argv.key.endsWith("*"))
    context.err.write("warning: * is not a wildcard; to match a prefix, use --prefix without *\n");
  // Printing the granted range helps the user notice a forgotten --prefix.
  const range = keyRangeOf(argv);
  const rangeText =
    "prefix" in range
      ? `prefix ${shownBytes(range.prefix, argv.keyEncoding)}`
      : keysText({ start: range.start, end: range.end ? Buffer.from(range.end) : null }, argv.keyEncoding);
  return sayDone(context, argv.json, `role ${role} has ${access} on ${rangeText}`, { role, access });
}

async function deny(context: Context, argv: RoleArguments & KeyArguments): Promise<ExitCode> {
  const role = nonEmptyText("NAME", argv.name);
  const keys = keysOf(argv);
  await withAuth(context, argv, (auth, options) => auth.deny(role, keys, options));
  return sayDone(context, argv.json, `role ${role} has lost the permission`, { role });
}

async function change(
  context: Context,
  argv: RoleArguments,
  how: "addRole" | "deleteRole",
): Promise<ExitCode> {
  const role = nonEmptyText("NAME", argv.name);
  await withAuth(context, argv, (auth, options) => auth[how](role, options));
  return sayDone(context, argv.json, `${how === "addRole" ? "added" : "deleted"} role ${role}`, { role });
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 role <command>\n\nManages roles, which define the keys that users may read and write.")
    .command(
      "add <name>",
      "add a role with no permissions",
      (command) =>
        namedOptions(command, "role").example("$0 role add invoices", "typically one role per service"),
      chosen.runs((context, argv) => change(context, argv, "addRole")),
    )
    .command(
      "list",
      "list all roles and their permissions",
      (command) =>
        clusterOptions(command)
          .option("key-encoding", encodingOption("keys"))
          .example("$0 role list", "one row per permission"),
      chosen.runs((context, argv) => show(context, argv, null)),
    )
    .command(
      "show <name>",
      "show a role's permissions",
      (command) =>
        namedOptions(command, "role")
          .option("key-encoding", encodingOption("keys"))
          .example("$0 role show invoices", "users may view their own roles"),
      chosen.runs((context, argv) => show(context, argv, nonEmptyText("NAME", argv.name))),
    )
    .command(
      "allow <name> <access> <key> [end]",
      "let a role read or write a key or a range",
      (command) =>
        keysOptions(command)
          .positional("access", { type: "string", demandOption: true, describe: ACCESSES.join(", ") })
          .option("yes", YES)
          .example(
            "$0 role allow invoices readwrite invoices/ --prefix",
            "covers keys, streams and locks with this prefix",
          )
          .example(
            "$0 role allow shop append outbox/ --prefix",
            "may append to these streams, but not trim or delete them",
          ),
      chosen.runs(allow),
    )
    .command(
      "deny <name> <key> [end]",
      "revoke the permission for exactly these keys",
      (command) =>
        keysOptions(command).example("$0 role deny invoices invoices/ --prefix", "takes effect immediately"),
      chosen.runs(deny),
    )
    .command(
      "delete <name>",
      "delete a role",
      (command) =>
        namedOptions(command, "role").example(
          "$0 role delete invoices",
          "also revokes the role from its users",
        ),
      chosen.runs((context, argv) => change(context, argv, "deleteRole")),
    );
}
