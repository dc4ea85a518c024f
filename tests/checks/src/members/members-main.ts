import { runProgram } from "@raftkv/kit";
import { OPTIONS, checkUnderLoad } from "./command.js";
import { FIRST, GROWTH, growAndShrink } from "./grow-and-shrink.js";

process.exitCode = await runProgram({
  name: "check members",
  about: `Grows a cluster from one member to five and shrinks it to three others, under clients that were given only
the first address. Fails if a request fails or takes over 2 s, a history is wrong, or the replicas differ.`,
  options: OPTIONS,
  run: (values) =>
    checkUnderLoad({ first: FIRST, stallMsMax: 2_000 }, values, (scene) =>
      growAndShrink(scene, GROWTH, values.rest),
    ),
});
