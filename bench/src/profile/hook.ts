// --profile preloads this module into each node. It profiles the main thread from SIGUSR2 until the node exits.
import { writeFileSync } from "node:fs";
import { Session } from "node:inspector";
import { join } from "node:path";

const SAMPLING_MICROS = 500;
const directory = process.env["RAFTKV_BENCH_PROFILE_DIR"];

if (directory !== undefined) {
  const nameAt = process.argv.indexOf("--name");
  const name = nameAt === -1 ? "node" : (process.argv[nameAt + 1] as string);
  const session = new Session();
  session.connect();
  session.post("Profiler.enable");
  session.post("Profiler.setSamplingInterval", { interval: SAMPLING_MICROS });
  // The benchmark sends the signal once the node is running, so that the profile excludes the start.
  process.once("SIGUSR2", () => {
    session.post("Profiler.start");
    process.once("exit", () => {
      session.post("Profiler.stop", (error, { profile }) => {
        if (error !== null) return;
        writeFileSync(join(directory, `${name}-${process.pid}.cpuprofile`), JSON.stringify(profile));
      });
    });
  });
}
