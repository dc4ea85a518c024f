import { PATIENCE_MS, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";

const BRIEF = { timeoutMs: 1_000 };
/** For calls that must succeed, of a client whose own timeout is short so that others fail soon. */
const AMPLE = { timeoutMs: PATIENCE_MS };

describe("locks and elections over outages of a cluster", () => {
  let cluster: LocalNodes;

  before(async () => {
    cluster = await startCluster();
  });
  after(() => cluster.close());

  it("a lock that is asked for without a leader is had once there is one, and nothing is left behind", async () => {
    const connect = () => until("it is connected", () => cluster.connect(BRIEF));
    const [patient, impatient] = [await connect(), await connect()];
    await patient.put("k", "1", AMPLE);
    const { name: leader } = await cluster.settled();
    const others = cluster.names.filter((name) => name !== leader);
    await Promise.all(others.map((name) => cluster.kill(name)));
    const waiting = patient.lock("job");
    const givenUp = impatient.lock("job", { timeoutMs: 500 }).catch((error: unknown) => error);
    // Asked for later, it fails later than all that the lock has asked for first.
    const late = await patient.put("k", "2").catch((error: unknown) => error);
    expect(late).to.be.instanceOf(Error);
    expect(await givenUp).to.include({ code: "TIMEOUT" });
    await cluster.start();
    await (await waiting).release(AMPLE);
    // Nobody's place is before this one, or it would have to expire first.
    const next = await patient.lock("job", AMPLE);
    await next.release(AMPLE);
    expect(await patient.count({ prefix: "job/" }, AMPLE)).to.equal(0);
  });

  it("an election is observed over a leader that is killed, in its order", async () => {
    const [candidate, observer] = [await cluster.connect(), await cluster.connect()];
    const [anna, bert] = [candidate.election("boss"), candidate.election("boss")];
    const leaders = observer.election("boss").observe();
    const seen = async (): Promise<string | null> => {
      const next = await leaders.next();
      return next.done === true ? null : next.value.text();
    };
    await anna.campaign("anna");
    expect(await seen()).to.equal("anna");
    const elected = bert.campaign("bert");
    await cluster.kill((await cluster.leader()).name);
    await anna.proclaim("anna, still");
    expect(await seen()).to.equal("anna, still");
    await anna.resign();
    await elected;
    expect(await seen()).to.equal("bert");
    expect((await observer.election("boss").leader())?.text()).to.equal("bert");
  });
});
