import { once } from "node:events";
import { connect, constants } from "node:http2";
import { Election, KV, Watch, duplexRoute, encode, etcdApi, route } from "@raftkv/etcd";
import type { Call, Status } from "@raftkv/etcd";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Gate } from "../../dist/gate.js";
import type { LocalMember } from "../../dist/api/local-member.js";
import { bytes } from "../support/served.js";
import { begin, outcomeOf, prefixed } from "../transport/support/node-http2.js";

describe("Gate, given streams that require a leader while there is none (E4)", () => {
  const node = { leader: null as object | null, options: { electionTimeoutMs: 1_000 }, members: () => [] };
  let gate: Gate;
  let seen: string[];

  /**
   * Opens a stubbed stream with the metadata `hasleader: true`, and records in `seen` whether it is served or fails.
   */
  function open(kind: "watch" | "observe"): void {
    const call = {
      isOver: false,
      onCancel: null,
      metadata: () => "true",
      fail({ message }: Status) {
        call.isOver = true;
        seen.push(`${kind}: ${message}`);
      },
    };
    const served = () => {
      seen.push(`${kind} is served`);
      return { onRequest() {}, onEnd() {} };
    };
    const guarded = gate.guard(
      kind === "watch" ? duplexRoute(Watch.Watch, served) : route(Election.Observe, served),
    );
    guarded.open?.(call as unknown as Call<unknown>);
    guarded.handle?.({}, call as unknown as Call<unknown>);
  }

  // A leader is last seen at 10 s. Both streams open at 12.9 s, just within three election timeouts of that.
  beforeEach(() => {
    seen = [];
    gate = new Gate({ node } as unknown as LocalMember);
    node.leader = {};
    gate.tick(10_000);
    node.leader = null;
    gate.tick(12_900);
    open("watch");
    open("observe");
  });

  it("serves a Watch at once, and an Observe, which begins with a read, once there is a leader", () => {
    expect(seen).to.deep.equal(["watch is served"]);
    node.leader = {};
    gate.tick(12_950);
    gate.tick(20_000);
    expect(seen).to.deep.equal(["watch is served", "observe is served"]);
  });

  it("ends them three election timeouts after the last leader, and refuses new ones from then on", () => {
    gate.tick(13_200);
    open("watch");
    const ended = ["watch", "observe", "watch"].map((kind) => `${kind}: etcdserver: no leader`);
    expect(seen).to.deep.equal(["watch is served", ...ended]);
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
      const outcomes: string[] = [];
      let isSentAway = false;
      // This put's stream opens before the stop, but its body is sent only after the GOAWAY.
      const slow = begin(session, KV.Put);
      session.once("goaway", () => {
        isSentAway = true;
        slow.end(body);
      });
      // Records a put's status. After the GOAWAY, puts that the node never accepted are left out.
      const note = async (stream: typeof slow): Promise<void> => {
        const { code, message } = await outcomeOf(stream, KV.Put);
        const isUntouched =
          stream !== slow && (stream.rstCode === constants.NGHTTP2_REFUSED_STREAM || Number.isNaN(code));
        if (!isUntouched || !isSentAway) outcomes.push(`${code} ${message}`);
      };
      const write = async (): Promise<void> => {
        while (!session.closed) await note(begin(session, KV.Put).end(body));
      };
      const writers = [note(slow), ...Array.from({ length: 8 }, write)];
      await until("puts are under way", () => outcomes.length > 50);
      await Promise.all([once(session, "goaway"), cluster.stop(name), ...writers]);
      expect([...new Set(outcomes)]).to.deep.equal(["0 "]);
      await cluster.start(name);
    });
  }
});
