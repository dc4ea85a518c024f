// The programs behind `npm run check NAME` and `npm run bench NAME`. This is the only list of them,
// and the workflow runs each of its checks every night.
// A row is [rough minutes on two idle cores, what it shows, the program]. The program is the path of a compiled file, or a
// function that takes the arguments and resolves with an exit code.

const check = (path) => `tests/checks/dist/${path}.js`;
const bench = (path) => `bench/dist/${path}.js`;

/** Wraps a check that installs raftkv, so that Ctrl-C still removes its temporary folders and stops its nodes. */
function installing(path, name) {
  const program = async (args) => {
    const { interruptible } = await import("./package/steps.mjs");
    return interruptible(async () => (await import(path))[name](args));
  };
  return Object.assign(program, { productOnly: true });
}

// prettier-ignore
export const PROGRAMS = {
  check: {
    crash: [2, "no acknowledged put is lost when the leader or all nodes are killed", check("crash/main")],
    damage: [5, "a flipped bit on disk is never served, and a damaged store heals", check("damage/main")],
    "watched-deletion": [1, "a large deletion costs a watch in proportion to its keys", check("watches/deletion-main")],
    waiters: [1, "a turn in a line of 5,000 costs what one in a line of 40 does", check("uses/waiters-main")],
    discovery: [2, "a mirror misses none of 200 registered instances through an outage and restarts", check("uses/discovery-main")],
    schedules: [2, "10,000 schedules that are due together neither block nor fill their worker", check("schedules/main")],
    members: [2, "no request fails while the cluster grows and shrinks, or during a rolling restart", check("members/main")],
    embed: [3, "a service with embedded nodes survives faults, and leaves no process behind", check("embed/main")],
    adapters: [2, "rate limits, sessions, schedules and Keyv work under the real libraries", check("adapters/main")],
    snapshot: [10, "a follower catches up from a snapshot without slowing the others", check("snapshot/main")],
    memory: [4, "a node takes 3,000,000 appends and a million expiring keys in 256 MiB", check("memory/main")],
    large: [25, "ten million keys in 512 MiB: fill, restart, replace under writes, save and restore", check("large/main")],
    age: [45, "files, memory and costs stay level over 30,000 checkpoints and a million uses", check("age/main")],
    soak: [60, "nothing is lost and nothing grows in an hour of mixed load, kills and lost disks", check("age/soak-main")],
    users: [6, "revocation takes effect, no secret leaks, and logins cost little", check("users/main")],
    teams: [8, "one team's leaks and floods fail no other team, and with quotas hardly slow it", check("teams/main")],
    hostile: [7, "misbehaving clients do not harm a well-behaved one", check("hostile/main")],
    http2: [4, "the HTTP/2 server passes h2spec and survives damaged frames", check("hostile/http2/main")],
    etcd: [1, "raftkv answers random requests as etcd does (needs etcd)", check("etcd/main")],
    etcdctl: [2, "etcdctl prints the same for raftkv as for etcd (needs both programs)", check("etcd/etcdctl-main")],
    "etcd-clients": [3, "five etcd clients behave the same with raftkv as with etcd", check("etcd-clients/main")],
    "etcd-watches": [10, "memory and lag of 10,000 watches and 1,000 leases, beside etcd", check("etcd-clients/many-watches-main")],
    kubernetes: [3, "Kubernetes works on raftkv, and accepts the manifests (needs Go and kube-apiserver)", check("kubernetes/main")],
    deploy: [15, "the deployment guides work under a real systemd, Docker and kubelets (needs root, debootstrap)", check("deploy/main")],
    "durable-streams": [5, "streams over HTTP pass the protocol's suite, and outlive kills, deployments and reloads", check("durable-streams/main")],
    histories: [3, "the state machine and the store agree with a model on random histories", "packages/fsm/dist-test/histories/main.js"],
    controls: [30, "the simulators, the checker and the power cuts catch classic bugs that are planted on purpose", check("controls/main")],
    readme: [3, "the commands in the README and Getting started work as printed", installing("./readme/check.mjs", "checkReadme")],
    packages: [15, "raftkv installs with npm, pnpm and yarn, and from git, and its client loads in test runners, bundlers, Bun and Deno", installing("./package/check.mjs", "checkPackages")],
    platforms: [6, "npm test passes on a bare machine with the newest Node.js, and on an imitated Mac", installing("./platforms/check.mjs", "checkPlatforms")],
    "node-versions": [5, "the tarball installs and runs on each supported Node.js", installing("./package/node-versions.mjs", "checkVersions")],
  },
  bench: {
    compare: [55, "raftkv beside etcd (the default)", bench("bench")],
    design: [7, "what FSM_SYNC_MODE, the appender's pipeline and the log writer's modes gain", bench("by-turns/design")],
    light: [11, "what fresh clusters cost under light loads, beside etcd", bench("light/main")],
    calls: [7, "single calls beside etcd and Redis: lists, replays, counts, locks, connections, snapshots, sessions", bench("calls/main")],
    large: [25, "a million keys beside etcd, and ten million: replacement, backup, restart, memory", bench("large/main")],
    distance: [4, "reads, locks, puts and catching up over links of 2 and 40 ms, beside etcd", bench("distance/main")],
    failover: [30, "how long writes stall when the leader fails", bench("failover")],
    sustained: [20, "small puts, gets and large puts, while history is compacted, beside etcd", bench("sustained")],
    returning: [20, "a member dies and returns under a steady load, and then another dies, beside etcd", bench("returning/main")],
    queue: [10, "the work queue beside BullMQ; long queues, many workers, idle workers, order for each key, adds to a key, waits", bench("queue/main")],
    console: [3, "makes the README's picture of the console", bench("console-picture")],
    wal: [1, "a synced batch in zero-filled, recycled and growing files", bench("wal")],
    store: [1, "the store alone, with its defaults or other options", bench("store")],
    report: [1, "writes docs/performance.md and the README's figures; --measure all first makes the runs (80 min)", bench("report")],
  },
};

/** Returns the help text of `check` or `bench`. */
export function listing(group) {
  const rows = Object.entries(PROGRAMS[group]).map(
    ([name, [minutes, shows]]) => `  ${name.padEnd(16)}${`${minutes} min`.padStart(7)}  ${shows}`,
  );
  const usage = `usage: npm run ${group} NAME [-- OPTIONS]`;
  const note = "Times are rough, for two idle cores. `-- --help` after a name lists its options.";
  return [usage, "", ...rows, "", note].join("\n");
}
