import type { Context } from "../context.js";
import { awaitNewPassword, hasPasswordFile, latestLogin } from "./login.js";
import type { Login, LoginArguments } from "./login.js";

/**
 * Gives a client its password, each time from the file. A refused login ends watches and locks, so a password that has
 * worked and is refused now is held back until the file has the next one.
 */
export class PasswordSource {
  readonly #argv: LoginArguments;
  readonly #context: Context;
  readonly #closed = new AbortController();
  /** The client was last given this login. */
  #given: Login;
  #logIn: ((login: Login) => Promise<void>) | null = null;
  /** All connections of the client share one wait. */
  #renewal: Promise<void> | null = null;

  constructor(argv: LoginArguments, context: Context, first: Login) {
    this.#argv = argv;
    this.#context = context;
    this.#given = first;
  }

  /** The options of `connect`. */
  get options(): { readonly user: string; readonly password: () => Promise<string> } {
    return { user: this.#given.user, password: () => this.#password() };
  }

  /** @param logIn tries a login beside the client, and throws if it fails. */
  hasWorked(logIn: (login: Login) => Promise<void>): void {
    if (hasPasswordFile(this.#argv, this.#context)) this.#logIn = logIn;
  }

  close(): void {
    this.#closed.abort();
  }

  async #password(): Promise<string> {
    await (this.#renewal ??= this.#renew().finally(() => (this.#renewal = null)));
    return this.#given.password;
  }

  async #renew(): Promise<void> {
    const latest = async (): Promise<Login> => (await latestLogin(this.#argv, this.#context)) ?? this.#given;
    const isSame = (await latest()).password === this.#given.password;
    // The client also asks when its ticket has only grown old, so the question alone does not tell of a new password.
    if (isSame && (await this.#isRefused())) {
      const isRenewed = await awaitNewPassword(this.#argv, this.#context, this.#given, this.#closed.signal);
      if (!isRenewed) this.#logIn = null;
    }
    this.#given = await latest();
  }

  async #isRefused(): Promise<boolean> {
    try {
      await this.#logIn?.(this.#given);
      return false;
    } catch (error) {
      return (error as { readonly code?: unknown }).code === "LOGIN_FAILED";
    }
  }
}
