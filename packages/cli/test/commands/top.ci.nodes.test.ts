import { EventEmitter } from "node:events";
import { expect } from "chai";
import type { Client } from "@raftkv/client";
import { etcdApi } from "@raftkv/etcd";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { closeWithTest, standIn, until } from "@raftkv/kit";
import { parseEndpoints } from "../../dist/connect/endpoints.js";
import { figuresOf } from "../../dist/top/figures.js";
import type { ClusterFigures } from "../../dist/top/figures.js";
import { MetricsText, bucketsBetween, bucketsTogether, quantile } from "../../dist/top/metrics-text.js";
import { Sampler } from "../../dist/top/sample.js";
import type { NodeSample } from "../../dist/top/sample.js";
import { Screen } from "../../dist/top/screen.js";
import { viewLines } from "../../dist/top/view.js";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { answerJson, fakeNode, statusOf } from "../support/fake-node.js";

/** The counters of the requests that a node has answered. */
interface Requests {
  readonly puts: number;
  readonly gets: number;
}

/** Builds one node's sample. Without `metrics`, the node is down. */
function sample(name: string, given: { atMs?: number; metrics?: string; status?: object } = {}): NodeSample {
  const { atMs = 0, metrics, status } = given;
  const reachable = metrics !== undefined;
  const row = standIn({
    name,
    endpoint: `127.0.0.1:740${name.at(-1)}`,
    reachable,
    reason: reachable ? null : "nothing listens there",
    status: reachable ? statusOf({ name, ...status }) : null,
  }) satisfies NodeSample["row"];
  return { row, atMs, metrics: reachable ? new MetricsText(metrics) : null };
}

/**
 * Returns a node's /metrics text. There is one error for every ten gets, and half of the puts took up to 1 ms.
 * The sessionOpen and NOT_LEADER counters must not show up in any rate.
 */
function metricsOf({ gets, puts }: Requests): string {
  return `# TYPE raftkv_client_answers_total counter
raftkv_client_answers_total{operation="put",node="n1"} ${puts}
raftkv_client_answers_total{operation="get",node="n1"} ${gets}
raftkv_client_answers_total{operation="sessionOpen",node="n1"} 7
raftkv_client_refusals_total{code="NOT_LEADER",node="n1"} ${puts}
raftkv_client_refusals_total{code="COMPACTED",node="n1"} ${gets / 10}
raftkv_write_seconds_bucket{le="0.001",node="n1"} ${puts / 2}
raftkv_write_seconds_bucket{le="0.002",node="n1"} ${puts}
raftkv_write_seconds_bucket{le="+Inf",node="n1"} ${puts}
`;
}

const FEW_REQUESTS = metricsOf({ puts: 1, gets: 1 });

describe("the quantiles of raftkv top", () => {
  // The counts are cumulative: 10 values are at most 1, 20 more are at most 2, and 10 more are at most 4.
  const buckets = { bounds: [1, 2, 4, Infinity], counts: [10, 30, 40, 40] };

  it("quantile interpolates within a bucket", () => {
    expect(quantile(buckets, 0.5)).to.equal(1.5);
    expect(quantile(buckets, 0.25)).to.equal(1);
    expect(quantile(buckets, 1)).to.equal(4);
  });

  it("quantile is null for an empty histogram, and never exceeds the last finite bound", () => {
    expect(quantile({ bounds: [], counts: [] }, 0.5)).to.equal(null);
    expect(quantile({ bounds: [1, Infinity], counts: [0, 0] }, 0.5)).to.equal(null);
    expect(quantile({ bounds: [1, Infinity], counts: [0, 5] }, 0.99)).to.equal(1);
  });

  it("bucketsBetween subtracts two samples, and bucketsTogether adds those of several nodes", () => {
    const before = { bounds: buckets.bounds, counts: [10, 10, 10, 10] };
    expect(bucketsBetween(before, buckets).counts).to.deep.equal([0, 20, 30, 30]);
    expect(bucketsTogether([{ bounds: [], counts: [] }, buckets, buckets]).counts).to.deep.equal([
      20, 60, 80, 80,
    ]);
  });
});

describe("figuresOf", () => {
  it("computes rates between two samples, without session requests and NOT_LEADER redirects", () => {
    const figures = figuresOf(
      [sample("n1", { atMs: 0, metrics: metricsOf({ puts: 100, gets: 50 }) })],
      [sample("n1", { atMs: 2_000, metrics: metricsOf({ puts: 300, gets: 150 }) })],
    );
    expect(figures).to.include({
      writesPerSecond: 200 / 2,
      readsPerSecond: 100 / 2,
      errorsPerSecond: 10 / 2,
    });
    expect(figures.writeP50Ms).to.be.closeTo(1, 1e-9);
    expect(figures.readP50Ms).to.equal(null);
  });

  it("gives no rate for a single sample, a restarted node or a node that is down", () => {
    const now = [
      sample("n1", { atMs: 1_000, metrics: metricsOf({ puts: 5, gets: 5 }) }),
      sample("n2", { atMs: 1_000 }),
    ];
    expect(figuresOf([], now).writesPerSecond).to.equal(null);
    // The different pid shows that n1 has restarted since.
    const old = [
      sample("n1", { metrics: metricsOf({ puts: 900, gets: 900 }), status: { pid: 1 } }),
      sample("n2", { metrics: FEW_REQUESTS }),
    ];
    const { nodes, nodesReached, writesPerSecond } = figuresOf(old, now);
    expect(writesPerSecond).to.equal(null);
    expect(nodesReached).to.equal(1);
    expect(nodes[1]).to.include({ reachable: false, reason: "nothing listens there", writesPerSecond: null });
  });

  it("takes each node's lag from the leader of the latest term, even for a node that is down", () => {
    const lag = (of: string, entries: number) =>
      `raftkv_follower_lag_entries{follower="${of}",node="x"} ${entries}\n`;
    const figures = figuresOf(
      [],
      [
        sample("n1", { metrics: lag("n2", 99) + lag("n3", 99), status: { role: "leader", term: 3 } }),
        sample("n2", { metrics: lag("n1", 4) + lag("n3", 17), status: { role: "leader", term: 4 } }),
        sample("n3"),
      ],
    );
    expect(figures).to.include({ leader: "n2", term: 4 });
    expect(figures.nodes.map(({ lagEntries }) => lagEntries)).to.deep.equal([4, 0, 17]);
  });
});

describe("Sampler", () => {
  it("keeps sampling a removed member only if its address was given as an endpoint", async () => {
    let members: readonly object[] = [];
    const startMember = async (name: string) => {
      const node = await fakeNode((_, response) => answerJson(response, 200, statusOf({ name, members })));
      members = [
        ...members,
        { name, client: node.endpoint, serverId: "s", peer: "127.0.0.1:1", witness: false },
      ];
      return closeWithTest(node);
    };
    const [n1, n2, n3] = [await startMember("n1"), await startMember("n2"), await startMember("n3")];
    const given = [n1.endpoint, n2.endpoint];
    const sampler = new Sampler(parseEndpoints("--endpoints", given.join()));
    const sampledEndpoints = async (): Promise<string[]> =>
      (await sampler.take({ timeoutMs: 15_000 })).map(({ row }) => row.endpoint);
    expect(await sampledEndpoints()).to.have.members([...given, n3.endpoint]);

    members = members.slice(0, 1);
    await n2.close();
    await n3.close();
    for (let i = 0; i < 3; i += 1) expect(await sampledEndpoints(), `look ${i}`).to.have.members(given);
  });
});

describe("the view of raftkv top", () => {
  const figures = figuresOf([], [sample("n1", { metrics: FEW_REQUESTS }), sample("n2")]);

  it("fits any screen size by dropping whole columns and lines", () => {
    for (const columns of [1, 20, 40, 80, 200]) {
      for (const rows of [1, 5, 8, 40]) {
        const lines = viewLines(figures, { columns, rows });
        expect(lines.length).to.be.at.most(rows);
        for (const line of lines) expect(line.length).to.be.at.most(columns);
      }
    }
    const tableHeading = viewLines(figures, { columns: 30, rows: 40 })[4];
    expect(tableHeading).to.equal("NODE  ROLE    TERM  LAG");
  });

  it("has a line for streams only where there are some", () => {
    const withRecords = (records: number): string =>
      `${FEW_REQUESTS}raftkv_streams 2\nraftkv_stream_bytes 2048\nraftkv_stream_records_total ${records}\n`;
    const withStreams = figuresOf(
      [sample("n1", { atMs: 0, metrics: withRecords(100) })],
      [sample("n1", { atMs: 2_000, metrics: withRecords(500) })],
    );
    const size = { columns: 80, rows: 40 };
    expect(viewLines(withStreams, size)).to.include("streams 2 (2.0 KiB), records/s 200");
    expect(viewLines(figures, size).join("\n")).not.to.include("streams");
  });

  it("names each node that is down, with the reason", () => {
    const lines = viewLines(figures, { columns: 80, rows: 40 });
    expect(lines.join("\n")).to.match(/^n2 +DOWN/m);
    expect(lines).to.include("n2 is down: nothing listens there");
  });
});

describe("the screen of raftkv top", () => {
  const [ALTERNATE_SCREEN, MAIN_SCREEN] = ["\u001b[?1049h", "\u001b[?1049l"];
  const [HIDE_CURSOR, SHOW_CURSOR] = ["\u001b[?25l", "\u001b[?25h"];
  const [CLEAR_REST_OF_LINE, CLEAR_REST_OF_SCREEN] = ["\u001b[K", "\u001b[J"];
  const CTRL_C = "\u0003";

  function fakeTerminal() {
    const out = Object.assign(new EventEmitter(), {
      written: "",
      columns: 80,
      rows: 24,
      write(text: string) {
        this.written += text;
        return true;
      },
    });
    const input = Object.assign(new EventEmitter(), {
      raw: false,
      setRawMode: (raw: boolean) => (input.raw = raw),
      resume: () => undefined,
      pause: () => undefined,
    });
    return { out, input };
  }
  const listeners = () =>
    ["exit", "SIGINT", "SIGTERM", "SIGHUP"].map((event) => process.listenerCount(event));

  it("uses the alternate screen, and restores the terminal and the listeners on close", () => {
    const { input, out } = fakeTerminal();
    const before = listeners();
    const screen = new Screen(out, input, {
      onQuit: () => undefined,
      onResize: () => undefined,
    });
    expect(out.written).to.equal(ALTERNATE_SCREEN + HIDE_CURSOR);
    expect(input.raw).to.equal(true);
    screen.draw(["a", "b"]);
    screen.close();
    screen.close();
    screen.draw(["c"]);
    const ending = `b${CLEAR_REST_OF_LINE}${CLEAR_REST_OF_SCREEN}${SHOW_CURSOR}${MAIN_SCREEN}`;
    expect(out.written.endsWith(ending)).to.equal(true);
    expect(input.raw).to.equal(false);
    expect([input.listenerCount("data"), out.listenerCount("resize")]).to.deep.equal([0, 0]);
    expect(listeners()).to.deep.equal(before);
  });

  for (const key of ["q", "Q", CTRL_C, "xq"]) {
    it(`quits on ${JSON.stringify(key)}, and reports a resize`, () => {
      const { input, out } = fakeTerminal();
      const told: string[] = [];
      const screen = new Screen(out, input, {
        onQuit: () => told.push("quit"),
        onResize: () => told.push(`${screen.size.columns} x ${screen.size.rows}`),
      });
      try {
        input.emit("data", Buffer.from("x"));
        out.columns = 40;
        out.emit("resize");
        input.emit("data", Buffer.from(key));
      } finally {
        screen.close();
      }
      expect(told).to.deep.equal(["40 x 24", "quit"]);
    });
  }
});

describe("raftkv top", () => {
  let cluster: LocalNodes;
  let client: Client;
  before(async () => {
    cluster = await startCluster({ parts: { protocols: [etcdApi] } });
    client = await cluster.connect();
  });

  async function top(...args: string[]) {
    const [endpoint = ""] = cluster.endpoints;
    return raftkv(["top", "--endpoints", endpoint, "--interval", "200ms", PATIENTLY, "--once", ...args]);
  }

  it("--once --json prints one object with the request rates and all nodes, given one endpoint", async () => {
    await client.put("k", "v");
    await cluster.settled();
    const going = new AbortController();
    const load = (async () => {
      while (!going.signal.aborted) await client.put("k", "v");
    })();
    // One sync can take longer than the interval.
    const figures = await until("a put is answered within an interval", async () => {
      const { code, out } = await top("--json");
      expect(code).to.equal(0);
      const shown = JSON.parse(out.toString()) as ClusterFigures;
      return shown.writesPerSecond === 0 ? null : shown;
    }).finally(() => going.abort());
    await load;
    expect(figures).to.include({
      nodesReached: 3,
      nodesKnown: 3,
      leader: (await cluster.leader()).name,
      readsPerSecond: 0,
    });
    expect(figures.writesPerSecond).to.be.greaterThan(0);
    expect(figures.writeP99Ms).to.be.greaterThan(0);
    expect(figures.nodes.map(({ name }) => name)).to.deep.equal(["n1", "n2", "n3"]);
    for (const node of figures.nodes) {
      expect(node.lagEntries).to.be.at.least(0);
      expect(node.logBytes).to.be.greaterThan(0);
      expect(node.keys).to.be.greaterThan(0);
      expect(node.memoryBytes).to.be.greaterThan(0);
    }
  });

  it("counts each etcd request once, whether it goes to the leader or a follower", async () => {
    const { name: leader } = await cluster.settled();
    const sampler = new Sampler(parseEndpoints("--endpoints", cluster.endpoints.join()));
    const before = (await sampler.take({ timeoutMs: 15_000 })).map((each) => ({ ...each, atMs: 0 }));
    const follower = leader === "n3" ? "n2" : "n3";
    for (const name of [leader, follower])
      for (const call of ["put", "range", "range"]) {
        const request = { method: "POST", body: JSON.stringify({ key: btoa("a") }) };
        const response = await fetch(`http://${cluster.endpoint(name)}/v3/kv/${call}`, request);
        await response.text();
      }
    // The samples are dated one second apart, so that each rate equals a count.
    const after = (await sampler.take({ timeoutMs: 15_000 })).map((each) => ({ ...each, atMs: 1_000 }));
    expect(figuresOf(before, after)).to.include({ writesPerSecond: 2, readsPerSecond: 4 });
  });

  it("shows a node that is down, with its lag; in a pipe it ends by itself", async () => {
    const { name: leader } = await cluster.settled();
    // n1 must stay up, because `top` is given its endpoint.
    const victim = leader === "n3" ? "n2" : "n3";
    await cluster.kill(victim);
    const { code, out } = await top();
    expect(code).to.equal(0);
    expect(out.toString()).to.match(new RegExp(`^${victim} +DOWN +- +[\\d,]+ `, "m"));
    expect(out.toString()).to.contain("2 of 3 nodes up");
    await cluster.start(victim);
  });
});
