import { pathToFileURL } from "node:url";
import { releasedBuild, whyNoReleasedBuild } from "@raftkv/compatibility/from-history";
import { RELEASES } from "@raftkv/compatibility/releases";
import type { Release } from "@raftkv/compatibility/releases";

const RELEASE = RELEASES[12];
/** 0.10.0 is the last release whose locks have one holder. */
export const UNSHARING = RELEASES[9];

/** A shallow clone lacks the release's commit. */
export function hasReleasedClient(): boolean {
  return whyNoReleasedBuild(RELEASE) === null;
}

/** Builds a release from git's history unless that is cached, and returns the URL of its client library. */
export async function releasedClient(release: Release = RELEASE): Promise<string> {
  const { entryPoints } = await releasedBuild(release);
  const entry = entryPoints.find(({ specifier }) => specifier === "@raftkv/client");
  if (entry === undefined) throw new Error("the release has no client library");
  return pathToFileURL(entry.code).href;
}
