import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { skipWithout } from "@raftkv/kit";
import { expect } from "chai";
import { testDirectory } from "../support/test-directory.js";

const RULES = fileURLToPath(new URL("../../../../contrib/prometheus/alerts.yaml", import.meta.url));
const TARGET = { job: "raftkv", instance: "db1", node: "n1" };

/** Prometheus reads `a+bxN` as N + 1 samples that begin at a and rise by b. There is one sample a minute. */
type Series = Record<string, string>;

const MINUTES = 420;
const steady = (value: number): string => `${value}+0x${MINUTES}`;
const rising = (step: number): string => `0+${step}x${MINUTES}`;
const FILLING = `1000000-2000x${MINUTES}`;
const syncs = (fast: string): Series => ({
  'raftkv_wal_sync_seconds_bucket{le="0.01"}': fast,
  'raftkv_wal_sync_seconds_bucket{le="1"}': rising(100),
  'raftkv_wal_sync_seconds_bucket{le="+Inf"}': rising(100),
});
const flag = (metric: string): [Series, Series] => [{ [metric]: steady(1) }, { [metric]: steady(0) }];
const counted = (metric: string): [Series, Series] => [{ [metric]: rising(60) }, { [metric]: steady(7) }];
const level = (metric: string, bad: number, good: number): [Series, Series] => [
  { [metric]: steady(bad) },
  { [metric]: steady(good) },
];

/** Each alert has the series of a node with its trouble, and of a sound one. */
const ALERTS: Record<string, readonly [Series, Series]> = {
  RaftkvNodeDown: level("up", 0, 1),
  RaftkvNodeFailed: flag("raftkv_failed"),
  RaftkvStoreHealing: flag("raftkv_store_healing"),
  RaftkvNoLeader: level("raftkv_raft_has_leader", 0, 1),
  RaftkvReplicasDiffer: flag("raftkv_hash_differs"),
  RaftkvClockOff: flag("raftkv_clock_alarm"),
  RaftkvExpiryHeld: flag("raftkv_expiry_held"),
  RaftkvHistoryUnlimited: flag("raftkv_history_alarm"),
  RaftkvCertificateExpires: level("raftkv_certificate_expiry_timestamp_seconds", 86_400, 30 * 86_400),
  RaftkvElections: counted("raftkv_elections_stood_total"),
  RaftkvFollowerBehind: [
    { raftkv_follower_lag_entries: rising(60) },
    { raftkv_follower_lag_entries: FILLING },
  ],
  RaftkvSlowDisk: [syncs(rising(50)), syncs(rising(100))],
  RaftkvBusyEventLoop: level("nodejs_eventloop_lag_p99_seconds", 0.2, 0.01),
  RaftkvWritesWait: flag("raftkv_append_waiting"),
  RaftkvErrors: counted('raftkv_client_refusals_total{code="NO_SPACE"}'),
  RaftkvEtcdErrors: counted('raftkv_etcd_calls_total{code="unavailable"}'),
  RaftkvEtcdDeadlines: counted(
    'raftkv_etcd_calls_total{code="deadlineExceeded",method="etcdserverpb.KV/Put"}',
  ),
  RaftkvDiskFills: [
    { raftkv_disk_free_bytes: steady(1_000), 'raftkv_disk_free_bytes{folder="wal"}': FILLING },
    { raftkv_disk_free_bytes: steady(1_000) },
  ],
  RaftkvDiskFull: flag("raftkv_disk_full"),
  RaftkvWorkOverdue: flag('raftkv_overdue{work="key expiry"}'),
  RaftkvBackupBehind: level("raftkv_backup_lag_seconds", 300, 5),
  RaftkvBackupAtRisk: flag("raftkv_backup_findings"),
  RaftkvBackupFailing: flag("raftkv_backup_failing"),
  RaftkvQueueHasDeadJobs: flag('raftkv_queue_jobs{queue="mail",state="dead"}'),
  RaftkvQueueBehind: level('raftkv_queue_oldest_waiting_seconds{queue="mail"}', 3_600, 60),
  RaftkvLimitNearlyReached: level('raftkv_limit_used_ratio{kind="leases"}', 0.9, 0.5),
};

function inputOf(series: Series): object[] {
  const target = Object.entries(TARGET).map(([name, value]) => `${name}="${value}"`);
  return Object.entries(series).map(([selector, values]) => {
    const [name, own = ""] = selector.split(/[{}]/);
    return { series: `${name}{${[...target, own].join()}}`, values };
  });
}

/** Returns a test for promtool that exactly these alerts fire in the end. */
function firing(series: Series, alerts: readonly string[]): object {
  const expr = 'count by (alertname) (ALERTS{alertstate="firing"})';
  const samples = alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 }));
  return {
    input_series: inputOf(series),
    promql_expr_test: [{ expr, eval_time: `${MINUTES}m`, exp_samples: samples }],
  };
}

/** The rules are evaluated at the interval `every`, and the samples are `interval` apart. */
function expectToPass(every: string, interval: string, ...tests: object[]): void {
  const path = join(testDirectory(), "test.yaml");
  const file = {
    rule_files: [RULES],
    evaluation_interval: every,
    tests: tests.map((test) => ({ interval, ...test })),
  };
  writeFileSync(path, JSON.stringify(file));
  const { status, stderr, stdout } = spawnSync("promtool", ["test", "rules", path], { encoding: "utf8" });
  expect(status, stdout + stderr).to.equal(0);
}

describe("the shipped alerts, as Prometheus evaluates them", () => {
  before(function () {
    skipWithout(this, "promtool");
  });

  it("all fire for a node that has every trouble, and none for a sound one", () => {
    const shipped = readFileSync(RULES, "utf8").match(/(?<=- alert: )\w+/g) ?? [];
    const all = (which: 0 | 1): Series =>
      Object.fromEntries(Object.values(ALERTS).flatMap((pair) => Object.entries(pair[which])));
    expectToPass("30m", "1m", firing(all(0), shipped), firing(all(1), []));
  });

  it("report a limit that stays nearly reached while two holders overtake each other, and name the largest", () => {
    const series = {
      'raftkv_limit_used_ratio{kind="leases"}': "0.9+0x5",
      'raftkv_held{kind="leases",holder="api-1"}': "200 204 204 208 208 212",
      'raftkv_held{kind="leases",holder="api-2"}': "202 202 206 206 210 210",
      'raftkv_limit_used_ratio{kind="streams"}': "0.8+0x5",
    };
    const alert = (kind: string, clause: string) => ({
      exp_labels: { ...TARGET, kind, severity: "warning" },
      exp_annotations: {
        summary: `n1 has used ${clause}; cap it with raftkv quota set user, and see raftkv health for how to free them`,
      },
    });
    const expected = [
      alert("leases", "90% of its limit on leases, and the largest holder is api-1"),
      alert("streams", "80% of its limit on streams"),
    ];
    expectToPass("15s", "15s", {
      input_series: inputOf(series),
      alert_rule_test: [{ eval_time: "75s", alertname: "RaftkvLimitNearlyReached", exp_alerts: expected }],
    });
  });
});
