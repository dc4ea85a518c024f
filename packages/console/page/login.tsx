import { call, renew, useAction } from "./parts/calls.js";
import { Problem, onSubmit } from "./parts/notices.js";
import { setTicket } from "./parts/ticket.js";

export function Login({ hasEnded }: { hasEnded: boolean }) {
  const { error, isBusy, run } = useAction();
  const logIn = onSubmit(({ password = "", user = "" }) =>
    run(async () => setTicket((await call("login", { user, password })).ticket), renew),
  );
  return (
    <form class="panel login" onSubmit={logIn}>
      <h1>Log in</h1>
      {hasEnded && (
        <p class="muted">Your login has expired, or the users have been changed. Log in to continue.</p>
      )}
      <label>
        User
        <input name="user" autocomplete="username" autocapitalize="off" required autofocus />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      <button class="primary" disabled={isBusy}>
        Log in
      </button>
      <Problem error={error} />
    </form>
  );
}
