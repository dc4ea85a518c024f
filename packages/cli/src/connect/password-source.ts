import type { Context } from "@raftkv/base/command";
import type { Login } from "@raftkv/launcher";
import { awaitNewPassword, hasPasswordFile, latestLogin } from "./login.js";
import type { LoginArguments } from "./login.js";

/**
 * Supplies a client's password, and rereads the password file for every login. When a password is rotated, the cluster
 * may reject the old one before the file has the new one. A failed login would close the client's watches and release
 * its locks, so this class delays the login until the file changes.
 */
export class PasswordSource {
  readonly #argv: LoginArguments;
  readonly #context: Context;
  readonly #closed = new AbortController();
  /** The login that the client received last. */
  #lastLogin: Login;
  /**
   * Tests a login. While it is null, no login is delayed: before the first success, without a password file, and after
   * a wait that brought no new password.
   */
  #tryLogin: ((login: Login) => Promise<void>) | null = null;
  /** The check or wait for a new password that is in progress. All connections of the client share it. */
  #renewal: Promise<void> | null = null;

  constructor(argv: LoginArguments, context: Context, first: Login) {
    this.#argv = argv;
    this.#context = context;
    this.#lastLogin = first;
  }

  get options(): { readonly user: string; readonly password: () => Promise<string> } {
    return { user: this.#lastLogin.user, password: () => this.#password() };
  }

  /** Records that the first login succeeded. `logIn` tests a login on a separate connection and throws on failure. */
  hasWorked(logIn: (login: Login) => Promise<void>): void {
    if (hasPasswordFile(this.#argv, this.#context)) this.#tryLogin = logIn;
  }

  close(): void {
    this.#closed.abort();
  }

  async #password(): Promise<string> {
    await (this.#renewal ??= this.#renew().finally(() => (this.#renewal = null)));
    return this.#lastLogin.password;
  }

  async #renew(): Promise<void> {
    const latest = async (): Promise<Login> =>
      (await latestLogin(this.#argv, this.#context)) ?? this.#lastLogin;
    const isFileUnchanged = (await latest()).password === this.#lastLogin.password;
    // The client asks for the password again in two cases: its login has expired, or the password was rejected. If the
    // file is unchanged, a trial login tells the cases apart. Only a rejection makes us wait for a new password.
    if (isFileUnchanged && (await this.#isRefused())) {
      const isRenewed = await awaitNewPassword(
        this.#argv,
        this.#context,
        this.#lastLogin,
        this.#closed.signal,
      );
      if (!isRenewed) this.#tryLogin = null;
    }
    this.#lastLogin = await latest();
  }

  async #isRefused(): Promise<boolean> {
    try {
      await this.#tryLogin?.(this.#lastLogin);
      return false;
    } catch (error) {
      return (error as { readonly code?: unknown }).code === "LOGIN_FAILED";
    }
  }
}
