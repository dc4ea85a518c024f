import { once } from "node:events";
import { connect, constants } from "node:http2";
import { Election, KV, Watch, duplexRoute, encode, etcdApi, route } from "@raftkv/etcd";
import type { Call, Status } from "@raftkv/etcd";
import { closeWithTest, standIn, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Gate } from "../../dist/gate.js";
import type { LocalMember } from "../../dist/api/local-member.js";
import { bytes } from "../support/served.js";
import { begin, outcomeOf, prefixed } from "../transport/support/node-http2.js";

/**
 * Returns a gate whose node has an election timeout of 1 s, and last had a leader at 10 s. A Watch and an Observe have
 * opened at 12.9 s, just within three timeouts of that. `seen` records whether each stream is served or fails.
 */
function setUpGate() {
  const node = { leader: {} as object | null, options: { electionTimeoutMs: 1_000 }, members: () => [] };
  const gate = new Gate(standIn({ node, condition: { calls: "all" } }) satisfies LocalMember);
  const seen: string[] = [];

  function open(kind: "watch" | "observe"): void {
    const call = {
      isOver: false,
      onCancel: null,
      // The gate asks for the metadata `hasleader`.
      metadata: () => "true",
      fail({ message }: Status) {
        call.isOver = true;
        seen.push(`${kind}: ${message}`);
      },
    };
    const serve = () => {
      seen.push(`${kind} is served`);
      return { onRequest() {}, onEnd() {} };
    };
    const guarded = gate.guard(
      kind === "watch" ? duplexRoute(Watch.Watch, serve) : route(Election.Observe, serve),
    );
    // A duplex route has `open`, and the other kind has `handle`.
    guarded.open?.(standIn(call) satisfies Call<unknown>);
    guarded.handle?.({}, standIn(call) satisfies Call<unknown>);
  }

  gate.tick(10_000);
  node.leader = null;
  gate.tick(12_900);
  open("watch");
  open("observe");
  return { node, gate, seen, open };
}

describe("Gate, given streams that require a leader while there is none (E4)", () => {
  it("serves a Watch at once, and an Observe, which begins with a read, once there is a leader", () => {
    const { node, gate, seen } = setUpGate();
    expect(seen).to.deep.equal(["watch is served"]);
    node.leader = {};
    gate.tick(12_950);
    gate.tick(20_000);
    expect(seen).to.deep.equal(["watch is served", "observe is served"]);
  });

  it("ends them three election timeouts after the last leader, and refuses new ones from then on", () => {
    const { gate, seen, open } = setUpGate();
    gate.tick(13_200);
    open("watch");
    expect(seen).to.deep.equal([
      "watch is served",
      "watch: etcdserver: no leader",
      "observe: etcdserver: no leader",
      "watch: etcdserver: no leader",
    ]);
  });
});

describe("a node's planned stop (E4)", () => {
  let cluster: LocalNodes;
  before(async () => {
    cluster = await startCluster({ nodes: 3, parts: { protocols: [etcdApi] } });
  });

  for (const role of ["follower", "leader"]) {
    it(`sends GOAWAY first, and answers every put that the ${role} has accepted`, async () => {
      const leader = (await cluster.settled()).name;
      const name = role === "leader" ? leader : (cluster.names.find((one) => one !== leader) as string);
      const session = connect(`http://${cluster.endpoint(name)}`).on("error", () => undefined);
      closeWithTest({ close: () => session.destroy() });
      const body = prefixed(encode(KV.Put.request, { key: bytes(role) }));
      let isSentAway = false;

      // One put opens its stream before the stop, but sends its body only after the GOAWAY.
      const slow = begin(session, KV.Put);
      const slowOutcome = outcomeOf(slow, KV.Put);
      session.once("goaway", () => {
        isSentAway = true;
        slow.end(body);
      });

      // Eight writers put until the connection closes. After the GOAWAY, the node need not accept a put.
      const outcomes: string[] = [];
      const keepPutting = async (): Promise<void> => {
        while (!session.closed) {
          const stream = begin(session, KV.Put).end(body);
          const { code, message } = await outcomeOf(stream, KV.Put);
          const wasAccepted = stream.rstCode !== constants.NGHTTP2_REFUSED_STREAM && !Number.isNaN(code);
          if (wasAccepted || !isSentAway) outcomes.push(`${code} ${message}`);
        }
      };
      const writers = Array.from({ length: 8 }, keepPutting);
      await until("puts are under way", () => outcomes.length > 50);

      await Promise.all([once(session, "goaway"), cluster.stop(name), ...writers]);
      expect(await slowOutcome).to.include({ code: 0, message: "" });
      expect([...new Set(outcomes)]).to.deep.equal(["0 "]);
      await cluster.start(name);
    });
  }
});
