// The table of every long-lived call (the rows, in calls.ts) by every event that passes (the columns).
import { willPass } from "@raftkv/client/internal";
import { ROOMY_BYTES, pause, simulate } from "@raftkv/kit/sim";
import { ERRORS, RaftKvError } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { expect } from "chai";
import { CALLS, LONG } from "./inside/workloads/lasting/calls.js";
import type { CallName } from "./inside/workloads/lasting/calls.js";
import { TEAM_EVENTS } from "./inside/workloads/lasting/events.js";
import type { Event } from "./inside/workloads/lasting/events.js";
import { PATIENT, ROOT, Team } from "./inside/workloads/lasting/team.js";

interface Column {
  readonly begin: Event;
  /** The errors of which this event is a cause. */
  readonly codes: readonly ErrorCode[];
  /** Whether the writer and the appender may end with one of those errors. */
  readonly refusesBatches?: boolean;
  readonly endings?: Partial<Record<CallName, ErrorCode>>;
  /** Whether root cannot write during the event. */
  readonly stopsRoot?: boolean;
  /** Each call that waits must warn with this cause during the event. */
  readonly warning?: RegExp;
}

const EVENT_SECONDS = 12;
const BY_QUOTA = { codes: ["QUOTA_EXCEEDED"], refusesBatches: true } as const;
const OUTAGE = ["UNAVAILABLE", "TIMEOUT", "OUTCOME_UNKNOWN", "SESSION_EXPIRED"] as const;

/** A holder waits for nothing, and is told when its lease is lost. A writer fails with the cause. */
// prettier-ignore
const NOT_WAITING: readonly CallName[] = [
  "client.lease", "client.attachLease", "client.withLock", "election.run", "stream.writer", "client.appender",
];
const WAITING = (Object.keys(CALLS) as CallName[]).filter((name) => !NOT_WAITING.includes(name));

const failingDials =
  (code: string): Event =>
  async (team) => {
    const { handshakeErrors } = team.cluster.world.network;
    for (const { machine } of [team.process, ...team.apart.values()])
      handshakeErrors.set(machine, Object.assign(new Error(code), { code }));
    team.reset();
    return () => handshakeErrors.clear();
  };

function cutOff({ cluster, process }: Team): () => void {
  const ends = [...cluster.machines.values()].map((to) =>
    cluster.world.network.impair({ from: process.machine, to, lane: null, delayMs: Infinity }),
  );
  return () => ends.forEach((end) => end());
}

const ofTeam: Record<keyof typeof TEAM_EVENTS, Omit<Column, "begin">> = {
  "a late password": { codes: ["LOGIN_FAILED"], refusesBatches: true },
  "a rate of requests": BY_QUOTA,
  "a rate of bytes": BY_QUOTA,
  "a quota of watches": { codes: ["QUOTA_EXCEEDED"] },
  "a quota of connections": { codes: ["QUOTA_EXCEEDED", "OUTCOME_UNKNOWN"], refusesBatches: true },
  "a quota of leases": { codes: ["QUOTA_EXCEEDED"] },
  "a program that blocks": { codes: OUTAGE, refusesBatches: true },
};

const COLUMNS: Record<string, Column> = {
  ...Object.fromEntries(
    Object.entries(TEAM_EVENTS).map(([name, begin]) => [
      name,
      { ...ofTeam[name as keyof typeof ofTeam], begin },
    ]),
  ),
  "a new leader": {
    codes: ["NOT_LEADER", "OUT_OF_ORDER", "FUTURE_REVISION"],
    async begin({ cluster }) {
      const { name } = await cluster.leader();
      cluster.kill(name);
      return () => cluster.start(name);
    },
  },
  "an outage": {
    codes: OUTAGE,
    refusesBatches: true,
    stopsRoot: true,
    async begin({ cluster }) {
      for (const name of cluster.names) cluster.kill(name);
      return () => cluster.start();
    },
  },
  "a cluster that stays unreachable": {
    codes: OUTAGE,
    refusesBatches: true,
    warning: /EHOSTUNREACH/,
    begin: failingDials("EHOSTUNREACH"),
  },
  "a certificate that is not trusted": {
    codes: OUTAGE,
    refusesBatches: true,
    warning: /certificate is not trusted/,
    begin: failingDials("DEPTH_ZERO_SELF_SIGNED_CERT"),
  },
  "the loss of the majority": {
    codes: OUTAGE,
    refusesBatches: true,
    stopsRoot: true,
    warning: /leader/,
    async begin({ cluster }) {
      const leader = await cluster.leader();
      const followers = cluster.names.filter((name) => name !== leader.name);
      for (const name of followers) cluster.kill(name);
      return () => Promise.all(followers.map((name) => cluster.start(name)));
    },
  },
  "the loss of the waiters' leases": {
    codes: ["LEASE_NOT_FOUND"],
    async begin({ root }) {
      const { entries } = await root.getRange({ prefix: "team/" });
      for (const { key, lease } of entries)
        if (
          /^team\/(lock|campaign|standby)\//.test(key) &&
          (await root.leaseStatus(lease)).ttlMs <= LONG.ttlSeconds * 1000
        )
          await root.revokeLease(lease);
      return () => {};
    },
  },
  "a compaction behind a cut": {
    codes: ["COMPACTED", ...OUTAGE],
    refusesBatches: true,
    endings: { "client.watch": "COMPACTED" },
    async begin(team) {
      const heal = cutOff(team);
      team.reset();
      return async () => {
        await team.root.compact((await team.root.put("x", "")).revision);
        heal();
      };
    },
  },
  "stalled logs": {
    codes: ["OVERLOADED", ...OUTAGE],
    refusesBatches: true,
    stopsRoot: true,
    begin: async ({ cluster }) => cluster.holdLog(...cluster.names),
  },
  "full disks": {
    codes: ["NO_SPACE", ...OUTAGE],
    refusesBatches: true,
    stopsRoot: true,
    async begin({ cluster }) {
      const disks = [...cluster.machines.values()].map(({ disk }) => disk);
      for (const disk of disks) disk.capacityBytes = disk.root.size + 600 * 1024;
      return () => disks.forEach((disk) => (disk.capacityBytes = ROOMY_BYTES));
    },
  },
};

describe("every long-lived call, on three nodes", () => {
  for (const [name, { begin, codes, endings = {}, refusesBatches, stopsRoot, warning }] of Object.entries(
    COLUMNS,
  ))
    it(`outlasts ${name}`, () =>
      simulate({ nodes: 3 }, async (cluster) => {
        const team = new Team(cluster, await cluster.connect({ ...ROOT, ...PATIENT }));
        for (const call of warning ? WAITING : [])
          team.apart.set(
            call,
            cluster.newMachine(call).spawn((error) => cluster.world.fail(error)),
          );
        await team.start();
        await team.tick();
        await pause(500);
        const end = await begin(team);
        if (stopsRoot !== true) await team.stir();
        for (let second = 0; second < EVENT_SECONDS; second += 2)
          await Promise.all([pause(2_000), stopsRoot === true || team.tick()]);
        const hasWarned = (call: CallName): boolean =>
          cluster.world.lines.some(({ source, text }) => source === call && warning?.test(text));
        expect(
          [...team.apart.keys()].filter((call) => !hasWarned(call)),
          "silent calls",
        ).to.deep.equal([]);
        await end();
        const fates = await team.judge();
        for (const writer of ["stream.writer", "client.appender"] as const)
          if (refusesBatches === true && codes.some((code) => code === fates[writer])) delete fates[writer];
        expect(fates).to.deep.equal(endings);
      }));

  it("has a column for each error that can pass, and for no other", () => {
    const canPass = (code: ErrorCode): boolean =>
      willPass(new RaftKvError(code, "", { retryAfterMs: 1 }), "stale");
    const inColumns = new Set(Object.values(COLUMNS).flatMap(({ codes }) => codes));
    expect((Object.keys(ERRORS) as ErrorCode[]).filter(canPass)).to.have.members([...inColumns]);
  });
});
