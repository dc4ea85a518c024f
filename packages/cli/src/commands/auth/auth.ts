import type { Argv } from "yargs";
import { findLogin } from "../../connect/login.js";
import type { Chosen, Context } from "../../context.js";
import { CliError, usageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import type { ExitCode } from "../../exit-codes.js";
import { directoryArgument } from "../../input/directory-argument.js";
import { newPassword } from "../../input/password.js";
import { withNodeErrors } from "../../node-errors.js";
import { clusterOptions, flagOption, jsonOption, textOption } from "../options.js";
import { newPasswordOption, sayDone, withAuth } from "./options.js";

interface ResetArguments {
  readonly dataDir: string;
  readonly newPasswordFile: string | undefined;
  readonly json: boolean;
}

async function resetRoot(context: Context, argv: ResetArguments): Promise<ExitCode> {
  const dataDir = directoryArgument(context, "--data-dir", argv.dataDir);
  const password = await newPassword(context, "root", argv.newPasswordFile);
  // The node package is slow to load, and the other auth commands do not need it.
  const { prepareRootReset } = await import("@raftkv/node");
  await withNodeErrors(() => prepareRootReset(dataDir, Buffer.from(password))).catch((error: unknown) => {
    throw error instanceof RangeError ? usageError(error.message) : error;
  });
  const text = "start the node: root has the new password once it has reached a leader";
  return sayDone(context, argv.json, text, { dataDir });
}

export function authCommands(parser: Argv, context: Context, chosen: Chosen): Argv {
  const tell = (json: boolean, status: { readonly enabled: boolean }): ExitCode =>
    sayDone(context, json, `authentication is ${status.enabled ? "on" : "off"}`, status);
  return parser
    .usage("$0 auth <command>\n\nWhether clients must log in.")
    .command(
      "enable",
      "from now on every request needs a user who may do it",
      (command) =>
        clusterOptions(command)
          .option("force", flagOption("although the members talk over a network without TLS"))
          .example("$0 auth enable", "once there is a user root with the role root"),
      (argv) => {
        chosen.action = async () => {
          await withAuth(context, argv, (auth, options) => auth.enable({ ...options, force: argv.force }));
          return tell(argv.json, { enabled: true });
        };
      },
    )
    .command(
      "disable",
      "let everybody do everything; users and roles are kept",
      (command) => clusterOptions(command).example("$0 auth disable --user root", "asks for the password"),
      (argv) => {
        chosen.action = async () => {
          await withAuth(context, argv, (auth, options) => auth.disable(options));
          return tell(argv.json, { enabled: false });
        };
      },
    )
    .command(
      "status",
      "whether authentication is on",
      (command) => clusterOptions(command).example("$0 auth status --json", "with the count of changes"),
      (argv) => {
        chosen.action = async () =>
          tell(argv.json, await withAuth(context, argv, (auth, options) => auth.status(options)));
      },
    )
    .command(
      "whoami",
      "try a login, also while authentication is off",
      (command) => clusterOptions(command).example("$0 auth whoami --user billing", "before auth enable"),
      (argv) => {
        chosen.action = async () => {
          const user = await withAuth(context, argv, (auth, options) => auth.whoami(options));
          if (user !== null) return sayDone(context, argv.json, user, { user });
          const isTried = (await findLogin(argv, context)) !== null;
          const why = isTried ? "the name or the password is wrong" : "give --user, or a user's certificate";
          throw new CliError("UNAUTHENTICATED", EXIT.refused, `not logged in: ${why}`);
        };
      },
    )
    .command(
      "reset-root",
      "give root a new password through the files of a stopped node",
      (command) =>
        command
          .option("data-dir", {
            ...textOption("the data directory of any stopped member, which acts at its next start"),
            demandOption: true,
          } as const)
          .option("new-password-file", newPasswordOption)
          .option("json", jsonOption)
          .example("$0 auth reset-root --data-dir /var/lib/raftkv/n1", "then start the node as before"),
      (argv) => {
        chosen.action = () => resetRoot(context, argv);
      },
    )
    .demandCommand(1, "auth: say enable, disable, status, whoami or reset-root");
}
