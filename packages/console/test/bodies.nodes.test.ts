import { connect } from "node:net";
import type { Socket } from "node:net";
import { closeWithTest, until } from "@raftkv/kit";
import type { Cluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { startConsole } from "./support/browser.js";
import { PASSWORD, addAnn, visit } from "./support/visit.js";

const MIB = 1024 * 1024;
const PUT = { key: "team/k", value: "v".repeat(MIB), modRevision: 0, ttlMs: 0 };

async function refusalOf(cluster: Cluster, name: string, body: string): Promise<string> {
  const init = { method: "POST", headers: { "content-type": "application/json" }, body };
  const response = await fetch(`http://${cluster.endpoint("n1")}/console/api/${name}`, init);
  const { code, error } = (await response.json()) as { code: string; error: string };
  return `${code}: ${error}`;
}

/** A put that stops before the last two bytes of its body. */
class Unfinished {
  readonly socket: Socket;
  readonly sent: Promise<unknown>;
  reply = "";

  constructor(cluster: Cluster, ticket: string, bytes: number) {
    const [host = "", port] = cluster.endpoint("n1").split(":");
    const body = JSON.stringify({ key: "k", modRevision: 0, ttlMs: 0, value: "v".repeat(bytes) });
    const headers = [`host: ${host}`, "content-type: application/json", `raftkv-ticket: ${ticket}`];
    const head = ["POST /console/api/put HTTP/1.1", ...headers, `content-length: ${body.length}`].join(
      "\r\n",
    );
    this.socket = connect(Number(port), host).on("error", () => undefined);
    this.socket.on("data", (bytes: Buffer) => (this.reply += bytes.toString()));
    this.sent = new Promise((done) => this.socket.write(`${head}\r\n\r\n${body.slice(0, -2)}`, done));
    closeWithTest({ close: () => void this.socket.destroy() });
  }

  async finish(): Promise<string> {
    this.socket.write('"}');
    return until("the reply", () => /"code":"(\w+)"/.exec(this.reply)?.[1] ?? null);
  }
}

async function withAnn(settings: object): Promise<{ cluster: Cluster; ticket: string }> {
  const cluster = await startConsole({ settings: { ...settings } });
  await addAnn(await cluster.connect());
  const { ticket } = await (await visit(cluster))("login", { user: "ann", password: PASSWORD });
  return { cluster, ticket: ticket ?? "" };
}

describe("the bodies of the console's calls (C5, C7)", () => {
  it("a body of the wrong shape or size is refused before it is parsed @long", async () => {
    const cluster = await startConsole();
    const causes: [string, string, RegExp][] = [
      ["put", "[".repeat(MIB), /^INVALID_ARGUMENT: .*not a JSON object/],
      ["put", `{"key":${"[".repeat(MIB)}`, /^INVALID_ARGUMENT: .*nested more than/],
      ["put", `{"key":[${"0,".repeat(MIB)}0]}`, /^INVALID_ARGUMENT: .*parts/],
      ["login", `{${'"a":0,'.repeat(1_000)}"a":0}`, /^INVALID_ARGUMENT: .*fields/],
      ["login", `{"user":"${"u".repeat(MIB)}"}`, /^TOO_LARGE: /],
      ["session", "{} {}", /^INVALID_ARGUMENT: .*not one JSON object/],
      ["session", "", /^INVALID_ARGUMENT: .*not one JSON object/],
    ];
    for (const [name, body, cause] of causes) expect(await refusalOf(cluster, name, body)).to.match(cause);
    const densest = { ...PUT, value: "\u0001".repeat(1.5 * MIB) };
    expect(await (await visit(cluster))("put", densest)).to.include({ isDone: true });
  });

  it("one user's unfinished bodies get only a share of the memory budget, so another's put succeeds @long", async () => {
    const { cluster, ticket } = await withAnn({ maxPartialBytes: "64MiB" });
    const puts = Array.from({ length: 8 }, () => new Unfinished(cluster, ticket, 9 * MIB));
    await Promise.all(puts.map(({ sent }) => sent));
    expect(await (await visit(cluster, { user: "root" }))("put", PUT)).to.include({ isDone: true });
    const codes = await Promise.all(puts.map((put) => put.finish()));
    // A body that was kept to its end is parsed, and its value is then found too large.
    expect(new Set(codes)).to.deep.equal(new Set(["OVERLOADED", "TOO_LARGE"]));
  });

  it("one user's stalled calls cannot take all request slots from another user", async () => {
    const { cluster, ticket } = await withAnn({ maxHttpRequests: 16 });
    const root = await visit(cluster, { user: "root" });
    const puts = Array.from({ length: 7 }, () => new Unfinished(cluster, ticket, 10));
    await until("the places are taken", () => puts.some(({ reply }) => reply.includes("OVERLOADED")));
    expect(await root("put", PUT)).to.include({ isDone: true });
  });
});
