// Passes systemd's sockets and watchdog, which it addresses to raftkv's pid, on to the command that raftkv runs.
import { visible } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";

/** Returns the words to put before the command, so that the variables name its pid. Only a shell knows that in time. */
export function pidSetter({ err }: Context, env: Context["env"]): string[] {
  const names = ["LISTEN_PID", "WATCHDOG_PID"].filter((name) => env[name] === String(process.pid));
  if (names.length === 0) return [];
  for (const name of Object.keys(env).filter((one) => !/^[a-z_]\w*$/i.test(one)))
    err.write(`warning: /bin/sh sets ${names.join(" and ")}, and may drop the variable ${visible(name)}\n`);
  return ["/bin/sh", "-c", `export ${names.map((name) => `${name}=$$`).join(" ")}; exec "$@"`, "raftkv"];
}

export function warnOfLostSockets({ env, err }: Context, passed: readonly number[], program: string): void {
  if (env["LISTEN_PID"] === String(process.pid) && !passed.includes(2 + Number(env["LISTEN_FDS"] ?? 0)))
    err.write(`warning: the descriptors that LISTEN_FDS names cannot be passed on to ${program}\n`);
}
