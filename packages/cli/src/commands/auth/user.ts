import type { UserInfo } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { dataInput, findLogin, withoutPassword } from "../../connect/login.js";
import { markSetupFounded } from "../../setup/keep-current.js";
import { isStandardInput } from "../../input/files/standard-input.js";
import { nonEmptyText } from "../../input/byte-text.js";
import { newPassword } from "../../input/password.js";
import { sayDone, sayJson, sayTable } from "../../output/output.js";
import { clusterOptions, flagOption, requiredOperand } from "../../input/shared-options.js";
import { namedOptions, newPasswordOption, withAuth } from "./options.js";

interface UserArguments extends ClusterOptions {
  readonly name: string;
}

interface PasswordArguments extends UserArguments {
  readonly newPasswordFile: string | undefined;
  readonly noPassword: boolean;
}

function passwordOptions<T>(parser: Argv<T>) {
  return namedOptions(parser, "user")
    .option("new-password-file", newPasswordOption)
    .option("no-password", flagOption("the user logs in only with a certificate that has this common name"));
}

function roleOptions<T>(parser: Argv<T>) {
  return namedOptions(parser, "user").positional("role", requiredOperand("the role's name"));
}

async function setPassword(context: Context, argv: PasswordArguments, isNew: boolean): Promise<ExitCode> {
  const { newPasswordFile: file, noPassword } = argv;
  const user = withoutPassword("NAME", nonEmptyText("NAME", argv.name));
  if (noPassword && file !== undefined)
    throw usageError("--no-password and --new-password-file cannot be used together");
  // This call throws if the login's password comes from standard input too.
  if (file !== undefined && isStandardInput(file)) dataInput(argv, context);
  // Prompt for the caller's own password before the new one, which is the order that people expect.
  await findLogin(argv, context);
  const password = noPassword ? null : await newPassword(context, user, file);
  await withAuth(context, argv, (auth, options) =>
    isNew ? auth.addUser(user, password, options) : auth.setPassword(user, password, options),
  );
  if (isNew) await markSetupFounded(context, argv);
  const text = isNew ? `added user ${user}` : `${user} has ${noPassword ? "no" : "the new"} password`;
  return sayDone(context, argv.json, text, { user, hasPassword: !noPassword });
}

async function setRole(
  context: Context,
  argv: UserArguments & { readonly role: string },
  change: "grant" | "revoke",
): Promise<ExitCode> {
  const user = nonEmptyText("NAME", argv.name);
  const role = nonEmptyText("ROLE", argv.role);
  await withAuth(context, argv, (auth, options) => auth[change](user, role, options));
  const text = `${user} has ${change === "grant" ? "the" : "lost the"} role ${role}`;
  return sayDone(context, argv.json, text, { user, role });
}

async function sayUsers(context: Context, json: boolean, users: UserInfo | readonly UserInfo[]) {
  const rows = [users].flat().map(({ hasPassword, name, roles }) => [name, hasPassword, roles.join(", ")]);
  if (json) sayJson(context, users);
  else await sayTable(context, ["user", "password", "roles"], rows);
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 user <command>\n\nManages users and their roles.")
    .command(
      "add <name>",
      "add a user with no roles",
      (command) => passwordOptions(command).example("$0 user add billing", "prompts for the password twice"),
      chosen.runs((context, argv) => setPassword(context, argv, true)),
    )
    .command(
      "list",
      "list all users and their roles",
      (command) => clusterOptions(command).example("$0 user list", "one row per user"),
      chosen.runs(async (context, argv) =>
        sayUsers(context, argv.json, await withAuth(context, argv, (auth, options) => auth.users(options))),
      ),
    )
    .command(
      "show <name>",
      "show a user's roles",
      (command) => namedOptions(command, "user").example("$0 user show billing", "users may view themselves"),
      chosen.runs(async (context, argv) => {
        const name = nonEmptyText("NAME", argv.name);
        const user = await withAuth(context, argv, (auth, options) => auth.user(name, options));
        return sayUsers(context, argv.json, user);
      }),
    )
    .command(
      "passwd <name>",
      "change a user's password and log the user out",
      (command) =>
        passwordOptions(command).example(
          "$0 user passwd billing --new-password-file new.txt",
          "without a prompt",
        ),
      chosen.runs((context, argv) => setPassword(context, argv, false)),
    )
    .command(
      "grant <name> <role>",
      "grant a role to a user",
      (command) =>
        roleOptions(command).example("$0 user grant root root", "the role root has every permission"),
      chosen.runs((context, argv) => setRole(context, argv, "grant")),
    )
    .command(
      "revoke <name> <role>",
      "revoke a role from a user",
      (command) =>
        roleOptions(command).example("$0 user revoke billing invoices", "takes effect immediately"),
      chosen.runs((context, argv) => setRole(context, argv, "revoke")),
    )
    .command(
      "delete <name>",
      "delete a user and log the user out",
      (command) =>
        namedOptions(command, "user").example("$0 user delete billing", "the user's keys are not deleted"),
      chosen.runs(async (context, argv) => {
        const user = nonEmptyText("NAME", argv.name);
        await withAuth(context, argv, (auth, options) => auth.deleteUser(user, options));
        return sayDone(context, argv.json, `deleted user ${user}`, { user });
      }),
    );
}
