import { pathToFileURL } from "node:url";
import { releasedBuild, whyNoReleasedBuild } from "@raftkv/compatibility/from-history";
import { LAST_RELEASE } from "@raftkv/compatibility/releases";

/** A shallow clone lacks the release's commit. */
export function hasReleasedClient(): boolean {
  return whyNoReleasedBuild(LAST_RELEASE) === null;
}

/** Builds the last release from git's history unless that is cached, and returns the URL of its client library. */
export async function releasedClient(): Promise<string> {
  const { entryPoints } = await releasedBuild(LAST_RELEASE);
  const entry = entryPoints.find(({ specifier }) => specifier === "@raftkv/client");
  if (entry === undefined) throw new Error("the release has no client library");
  return pathToFileURL(entry.code).href;
}
