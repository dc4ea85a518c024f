import { skipIfAlwaysRoot } from "@raftkv/kit";

const NOBODY = 65_534;

/** Runs the synchronous part of `act` as the user nobody if this process is root, which ignores file permissions. */
export function asNobody<T>(test: Mocha.Context, act: () => T): T {
  skipIfAlwaysRoot(test, NOBODY);
  if (process.getuid?.() !== 0) return act();
  process.seteuid?.(NOBODY);
  try {
    return act();
  } finally {
    process.seteuid?.(0);
  }
}
