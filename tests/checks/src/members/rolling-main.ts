import { option, runProgram } from "@raftkv/kit";
import { OPTIONS, checkUnderLoad } from "./command.js";
import { restartAll } from "./rolling-restart.js";

process.exitCode = await runProgram({
  name: "check rolling",
  about: `Restarts three nodes one after another under load. Fails if a request fails or takes over 500 ms, a history
is wrong, or the replicas differ.`,
  options: { ...OPTIONS, rounds: option.integer("restarts of each node", 3, 0) },
  run: (values) =>
    checkUnderLoad({ first: 3, stallMsMax: 500 }, values, (scene) =>
      restartAll(scene, values.rounds, values.rest),
    ),
});
