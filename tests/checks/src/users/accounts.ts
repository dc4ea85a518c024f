import { randomBytes } from "node:crypto";
import type { Client } from "@raftkv/client";

export const ROOT = { user: "root", password: randomBytes(12).toString("hex") };
export const APP = { user: "app", password: randomBytes(12).toString("hex") };
export const APP_KEYS = { prefix: "app/" };
/** The timeout is long so that no request fails just because the machine is busy. */
export const TIMEOUT_MS = 120_000;

/** Adds the users `root` and `app` and the role `app`, and enables authentication. */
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
