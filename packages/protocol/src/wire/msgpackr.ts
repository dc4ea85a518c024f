// This file loads msgpackr's build without `eval`. msgpackr keeps its buffer and its extensions in module-level
// variables, so the usual build would share them with a program that uses msgpackr itself.
import type * as Msgpackr from "msgpackr";
// @ts-expect-error -- this build has no declarations, but the same exports as the usual one
import * as build from "msgpackr/index-no-eval";

export const { Packr, Unpackr, addExtension, RESERVE_START_SPACE, REUSE_BUFFER_MODE } =
  build as typeof Msgpackr;
