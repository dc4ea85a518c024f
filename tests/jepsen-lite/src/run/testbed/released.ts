import { pathToFileURL } from "node:url";
import { releasedBuild, whyNoReleasedBuild } from "@raftkv/compatibility/from-history";
import { RELEASES } from "@raftkv/compatibility/releases";

const [, , RELEASE] = RELEASES;

/** A shallow clone lacks the release's commit. */
export function hasReleasedClient(): boolean {
  return whyNoReleasedBuild(RELEASE) === null;
}

/** Builds 0.3.0 from git's history unless that is cached, and returns the URL of its client library. */
export async function releasedClient(): Promise<string> {
  const { entryPoints } = await releasedBuild(RELEASE);
  const entry = entryPoints.find(({ specifier }) => specifier === "@raftkv/client");
  if (entry === undefined) throw new Error("the release has no client library");
  return pathToFileURL(entry.code).href;
}
