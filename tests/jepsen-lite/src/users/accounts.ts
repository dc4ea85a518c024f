import { randomBytes } from "node:crypto";
import type { Client } from "@raftkv/client";

export const ROOT = { user: "root", password: randomBytes(12).toString("hex") };
export const APP = { user: "app", password: randomBytes(12).toString("hex") };
export const APP_KEYS = { prefix: "app/" };
/** No request of these checks is to fail for a busy machine. */
export const TIMEOUT_MS = 120_000;

/** Adds root, and `app` with a role of that name, and turns authentication on. */
export async function enableAuth({ auth }: Client): Promise<void> {
  await auth.addUser(ROOT.user, ROOT.password);
  await auth.grant(ROOT.user, "root");
  await auth.addRole("app");
  await auth.allow("app", "readwrite", APP_KEYS);
  await auth.addUser(APP.user, APP.password);
  await auth.grant(APP.user, "app");
  await auth.enable();
}

export function codeOf(error: unknown): string {
  return (error as { readonly code?: string }).code ?? String(error);
}
