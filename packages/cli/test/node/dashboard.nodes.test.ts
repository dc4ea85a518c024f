import { readFileSync } from "node:fs";
import { etcdApi } from "@raftkv/etcd";
import { httpGet } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

interface Dashboard {
  readonly templating: { readonly list: readonly { readonly name: string; readonly query: string }[] };
  readonly panels: readonly {
    readonly title: string;
    readonly targets: readonly { readonly expr: string; readonly legendFormat: string }[];
  }[];
}

const read = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8");
const found = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, one = ""]) => one);

/** Prometheus adds these labels to everything that it scrapes. */
const SCRAPE_LABELS = ["job", "instance"];
const GRAFANA_VARIABLES = ["__range", "__rate_interval"];

describe("contrib/prometheus/grafana-dashboard.json", () => {
  const text = read("contrib/prometheus/grafana-dashboard.json");
  const { panels, templating } = JSON.parse(text) as Dashboard;
  /** The labels of each metric on a leader, as `name="value"`. */
  const served = new Map<string, string[]>();

  before(async () => {
    const cluster = await startCluster({ nodes: 2, parts: { protocols: [etcdApi] } });
    const leader = cluster.endpoint((await cluster.leader()).name);
    // The metric of etcd's calls has no sample before the first call.
    await (await fetch(`http://${leader}/v3/kv/range`, { method: "POST", body: '{"key":"YQ=="}' })).text();
    const page = await httpGet(leader, "/metrics");
    for (const [, name = "", labels = ""] of page.body.matchAll(/^(\w+)\{(.*)\} /gm))
      served.set(name, [...(served.get(name) ?? []), ...labels.split(",")]);
    // Only a folder on a disk of its own has this label.
    served.get("raftkv_disk_free_bytes")?.push('folder="wal"');
  });

  for (const { targets, title } of panels) {
    it(`draws "${title}" from metrics and labels that a node serves`, () => {
      for (const { expr, legendFormat } of targets) {
        const metrics = found(expr, /(\w+)\{job="\$job", instance=~"\$instance"/g);
        expect(metrics, `the filtered metrics of ${expr}`)
          .to.deep.equal(found(expr, /\b((?:raftkv|process|nodejs)_\w+)/g))
          .and.have.length.above(0);
        const labels = [
          ...found(expr, /(\w+)(?:=~?|![=~])"/g),
          ...found(expr, /\bby \((.*?)\)/g).flatMap((list) => list.split(", ")),
          ...found(legendFormat, /\{\{(\w+)\}\}/g),
        ];
        for (const metric of metrics) {
          expect([...served.keys()]).to.include(metric);
          const known = served.get(metric)?.map((label) => label.replace(/=.*/, "")) ?? [];
          expect([...new Set(known), ...SCRAPE_LABELS], metric).to.include.members(labels);
        }
      }
    });
  }

  it("leaves out only error codes that exist", () => {
    const leftOut = (metric: string): string[] =>
      panels
        .flatMap(({ targets }) => targets.filter(({ expr }) => expr.includes(metric)))
        .flatMap(({ expr }) => found(expr, /code![=~]"(.*?)"/g).flatMap((codes) => codes.split("|")));
    const refusals = "raftkv_client_refusals_total";
    expect(served.get(refusals)).to.include.members(leftOut(refusals).map((code) => `code="${code}"`));
    const statuses = found(read("packages/etcd/src/wire/status.ts"), /^ {2}(\w+): \d+,/gm);
    expect(statuses).to.include.members(leftOut("raftkv_etcd_calls_total"));
  });

  it("defines every variable that it uses, and fills them from a metric that a node serves", () => {
    const defined = templating.list.map(({ name }) => name);
    expect([...defined, ...GRAFANA_VARIABLES, "__all"]).to.include.members(found(text, /\$\{?(\w+)/g));
    const metrics = templating.list.flatMap(({ query }) => found(query, /^label_values\((\w+)/g));
    expect(metrics).to.have.length(2);
    expect([...served.keys()]).to.include.members(metrics);
  });
});
