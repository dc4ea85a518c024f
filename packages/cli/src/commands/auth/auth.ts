import type { Auth } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { markSetupFounded } from "../../setup/keep-current.js";
import { findLogin } from "../../connect/login.js";
import { directoryArgument } from "../../input/directory-argument.js";
import { newPassword } from "../../input/password.js";
import { withNodeErrors } from "../../base/node-errors.js";
import { clusterOptions, flagOption, jsonOption, textOption } from "../../input/shared-options.js";
import { newPasswordOption, withAuth } from "./options.js";
import { sayDone } from "../../output/output.js";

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
  const text = "start the node: root gets the new password once the node reaches a leader";
  return sayDone(context, argv.json, text, { dataDir });
}

/** Creates the user root without a password. A run that was interrupted can be repeated. */
async function createRoot(auth: Auth, options: { readonly timeoutMs: number }): Promise<void> {
  const isNew = !(await auth.users(options)).some(({ name }) => name === "root");
  if (isNew) await auth.addUser("root", null, options);
  // Enabling authentication would lock out a caller who cannot log in as root.
  if ((await auth.whoami(options)) !== "root") {
    if (isNew) await auth.deleteUser("root", options);
    throw usageError(
      "--create-root needs a client certificate with the common name root, and nodes with --client-cert-auth",
    );
  }
  await auth.grant("root", "root", options);
}

export function register(parser: Argv, chosen: Chosen): Argv {
  const sayStatus = (context: Context, json: boolean, status: { readonly enabled: boolean }): ExitCode =>
    sayDone(context, json, `authentication is ${status.enabled ? "on" : "off"}`, status);
  return parser
    .usage("$0 auth <command>\n\nControls whether clients must log in.")
    .command(
      "enable",
      "require a login and a permission for every request",
      (command) =>
        clusterOptions(command)
          .option("force", flagOption("enable it even if members communicate over a network without TLS"))
          .option(
            "create-root",
            flagOption("first create the user root, who logs in with this client certificate"),
          )
          .example("$0 auth enable", "requires a user root with the role root")
          .example("$0 auth enable --create-root", "with a client certificate for root"),
      chosen.runs(async (context, argv) => {
        await withAuth(context, argv, async (auth, options) => {
          if (argv.createRoot) await createRoot(auth, options);
          await auth.enable({ ...options, force: argv.force });
        });
        await markSetupFounded(context, argv);
        return sayStatus(context, argv.json, { enabled: true });
      }),
    )
    .command(
      "disable",
      "let any client read and write every key; users and roles are kept",
      (command) => clusterOptions(command).example("$0 auth disable --user root", "prompts for the password"),
      chosen.runs(async (context, argv) => {
        await withAuth(context, argv, (auth, options) => auth.disable(options));
        return sayStatus(context, argv.json, { enabled: false });
      }),
    )
    .command(
      "status",
      "show whether authentication is on",
      (command) =>
        clusterOptions(command).example(
          "$0 auth status --json",
          "includes the number of changes to users and roles",
        ),
      chosen.runs(async (context, argv) =>
        sayStatus(context, argv.json, await withAuth(context, argv, (auth, options) => auth.status(options))),
      ),
    )
    .command(
      "whoami",
      "test a login, even while authentication is off",
      (command) =>
        clusterOptions(command).example(
          "$0 auth whoami --user billing",
          "check a password before auth enable",
        ),
      chosen.runs(async (context, argv) => {
        const user = await withAuth(context, argv, (auth, options) => auth.whoami(options));
        if (user !== null) return sayDone(context, argv.json, user, { user });
        const isTried = (await findLogin(argv, context)) !== null;
        const why = isTried
          ? "the name or the password is wrong"
          : "give --user, or a certificate whose user exists: see `raftkv user add`";
        throw new CliError("UNAUTHENTICATED", EXIT.refused, `not logged in: ${why}`);
      }),
    )
    .command(
      "reset-root",
      "reset root's password using the data directory of a stopped node",
      (command) =>
        command
          .option("data-dir", {
            ...textOption("the data directory of a stopped member; the reset happens when it starts"),
            demandOption: true,
          } as const)
          .option("new-password-file", newPasswordOption)
          .option("json", jsonOption)
          .example("$0 auth reset-root --data-dir /var/lib/raftkv/n1", "then start the node as usual"),
      chosen.runs(resetRoot),
    );
}
