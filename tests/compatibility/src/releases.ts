import { join } from "node:path";
import { ROOT } from "./build.js";

/** A released version. The data that it has stored must open in every later build. */
export interface Release {
  readonly version: string;
  readonly commit: string;
  readonly storeFormat: number;
  readonly logFormat: number;
  readonly queueLayout: string | null;
  readonly hasOrderedQueues?: true;
}

export const RELEASES = [
  {
    version: "0.1.0",
    commit: "dab73c152fac481edba1999229fc9a18a09eacb3",
    storeFormat: 5,
    logFormat: 5,
    queueLayout: null,
  },
  {
    version: "0.2.0",
    commit: "086166fae74676fc2550d25c087e4d4278ba93e0",
    storeFormat: 6,
    logFormat: 6,
    queueLayout: null,
  },
  {
    version: "0.3.0",
    commit: "dd53caef4eda8fd0ad4a8037df450d00ba64af79",
    storeFormat: 6,
    logFormat: 7,
    queueLayout: "v1",
  },
  {
    version: "0.4.0",
    commit: "144d1a69964341443aa698f4a98c468151eeb617",
    storeFormat: 7,
    logFormat: 8,
    queueLayout: "v1",
  },
  {
    version: "0.5.0",
    commit: "63bdb5c64a4ede1a75f59d7805b687d45a3dc728",
    storeFormat: 7,
    logFormat: 9,
    queueLayout: "v1",
  },
  {
    version: "0.6.0",
    commit: "deba12d0d43ad0da75169e7bfc6c04fff99a830f",
    storeFormat: 7,
    logFormat: 10,
    queueLayout: "v1",
  },
  {
    version: "0.7.0",
    commit: "adbe09738983fef64df7a9abae5b289d49d742f2",
    storeFormat: 7,
    logFormat: 11,
    queueLayout: "v1",
  },
  {
    version: "0.8.0",
    commit: "35ca1a96d58d5138a585e2e8910632917708f800",
    storeFormat: 7,
    logFormat: 12,
    queueLayout: "v1",
  },
  {
    version: "0.9.0",
    commit: "99fbaccb81a397cb205f5bc339b316ee8065336b",
    storeFormat: 7,
    logFormat: 13,
    queueLayout: "v1",
  },
  {
    version: "0.10.0",
    commit: "d8de0db0f470e4d31b0b6c61bc4b9084a54b253a",
    storeFormat: 7,
    logFormat: 14,
    queueLayout: "v1",
  },
  {
    version: "0.11.0",
    commit: "096e71282dafb98e25a3e124b587c9a4fae68240",
    storeFormat: 7,
    logFormat: 14,
    queueLayout: "v1",
  },
  {
    version: "0.12.0",
    commit: "927fa45b8ea0a4d2dad0ef205c24861ab04b3af6",
    storeFormat: 7,
    logFormat: 14,
    queueLayout: "v1",
  },
  {
    version: "0.13.0",
    commit: "2974fe609cdab75d60971cf9e1631fb603cda338",
    storeFormat: 7,
    logFormat: 14,
    queueLayout: "v1",
    hasOrderedQueues: true,
  },
] as const satisfies readonly Release[];

/** Programs written for this release must work with this build, and its clusters must upgrade node by node. */
export const LAST_RELEASE: Release = RELEASES.at(-1) ?? RELEASES[0];

/** Returns the path of a release's fixture file. The files stay in `carried/`, because the build copies no data files. */
export function carried({ version }: Release, file: string): string {
  return join(ROOT, "tests", "compatibility", "carried", version, file);
}
