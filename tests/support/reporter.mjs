// This reporter sends each result to scripts/suite/mocha.mjs, which counts them and shows the progress.
import Mocha from "mocha";

function withCauses(error) {
  const own = error?.stack ?? String(error);
  return error?.cause === undefined ? own : `${own}\ncaused by ${withCauses(error.cause)}`;
}

export default class EventReporter extends Mocha.reporters.Base {
  constructor(runner, options) {
    super(runner, options);
    // Only the channel's messages matter, so it must not keep mocha alive.
    process.channel.unref();
    for (const kind of ["pass", "pending", "fail"]) {
      runner.on(kind, (test, error) => {
        const [file, title] = [test.file ?? error?.file, test.fullTitle()];
        if (kind === "pending") console.log(`skipped: ${title}`);
        process.send({ kind, file, title, error: withCauses(error) });
      });
    }
    // A file may have no test of this run.
    runner.on("suite", ({ file }) => process.send({ kind: "suite", file }));
    runner.once("end", () => process.send({ kind: "end" }));
  }
}
