import { log, option, runProgram } from "@raftkv/kit";
import { FULL, SHORT, runAccidents } from "./accidents.js";

process.exitCode = await runProgram({
  name: "check teams",
  about: `One team commits each accident in turn: it leaks leases, connections, watches and streams, floods the cluster
with new keys and with large values, and polls a large range. Another team keeps using locks, registrations and puts.

None of its requests may fail, and root must get in. Once the first team has quotas, the other's median latencies must
stay within twice those of the quiet cluster. Beside a flood without quotas, a client that puts every 20 ms, 100 ms or
1 s must stay within three times. That needs a quiet machine, and 10,000 open files (ulimit -Hn).`,
  options: { short: option.flag("use one node with low limits, and judge only counts") },
  async run({ short }) {
    const faults = await runAccidents(short ? SHORT : FULL, log);
    for (const fault of faults) log(`FAILED: ${fault}`);
    return faults.length === 0;
  },
});
