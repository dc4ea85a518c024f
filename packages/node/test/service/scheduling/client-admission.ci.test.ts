import { setImmediate as nextTurn } from "node:timers/promises";
import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { Scheduler } from "../../../dist/scheduling/scheduler.js";
import type { RunningRead } from "../../../dist/scheduling/scheduler.js";
import { ClientAdmission, counted } from "../../../dist/service/scheduling/client-admission.js";

const KIB = 1024;
const LIMITS = { requests: 1_024, bytes: 8_192 * KIB };

/** A protocol's side of one client. `running` has the sizes of its requests in progress, oldest first. */
class Client {
  readonly admission: ClientAdmission;
  readonly running: number[] = [];
  readonly reads: { read: RunningRead; end: () => void }[] = [];
  servedBytes = 0;
  isFull = false;

  constructor(scheduler: Scheduler) {
    this.admission = new ClientAdmission(scheduler, (isFull) => (this.isFull = isFull));
  }

  send(count: number, bytes = 0): this {
    for (let sent = 0; sent < count; sent += 1)
      this.admission.admit({ bytes, begin: () => this.running.push(bytes) });
    return this;
  }

  answer(count = this.running.length): this {
    for (const bytes of this.running.splice(0, count)) {
      this.servedBytes += bytes;
      this.admission.ended(1, counted(bytes));
    }
    return this;
  }

  read(count = 1): this {
    for (let sent = 0; sent < count; sent += 1)
      this.admission.read((read) => new Promise((end) => this.reads.push({ read, end })));
    return this;
  }

  async reply(bytes: number): Promise<void> {
    const { end, read } = this.reads.shift() ?? expect.fail("no read is running");
    this.admission.replied(bytes, read);
    end();
    await nextTurn();
  }
}

function node(limits = LIMITS, commitMs = 0) {
  const scheduler = new Scheduler(limits, () => commitMs);
  return { scheduler, client: () => new Client(scheduler) };
}

describe("a client's admission (C5, C7)", () => {
  const clock = stoppedClock();

  it("fills the node's limits, and starts the next request when one ends", () => {
    for (const [bytes, fitting] of [
      [0, 1_024],
      [512 * KIB, 16],
    ] as const) {
      const flood = node().client().send(2_000, bytes);
      expect([flood.running.length, flood.isFull]).to.deep.equal([fitting, true]);
      expect(flood.answer(3).running).to.have.length(fitting);
      while (flood.running.length > 0) flood.answer();
      expect([flood.isFull, clock.delays()]).to.deep.equal([false, []]);
    }
  });

  it("gives every client 64 requests and 256 KiB, however small the limits are", () => {
    const { client } = node({ requests: 1, bytes: 1 });
    const small = client().send(500);
    clock.pass(101);
    expect(small.answer().running).to.have.length(64);
    small.admission.close();
    expect(client().send(500, 64 * KIB).running).to.have.length(4);
  });

  it("divides the requests equally among the heavy clients", () => {
    const { client } = node();
    const [first, second] = [client().send(2_000), client().send(2_000)];
    for (const each of [first.answer(), second]) expect(each.running.length).to.be.closeTo(512, 1);
  });

  it("begins a small request right behind its client's large one, neither earlier nor later", () => {
    const { client } = node({ requests: 1_024, bytes: 1 });
    const writer = client()
      .send(2, 300 * KIB)
      .send(1);
    expect(writer.running).to.deep.equal([300 * KIB]);
    expect(writer.answer().running).to.deep.equal([300 * KIB, 0]);
  });

  it("takes a client for light again a second after its flood", () => {
    const flood = node().client().send(2_000);
    while (flood.running.length > 0) flood.answer();
    expect(flood.admission.isLight).to.equal(false);
    clock.pass(1_000);
    expect(flood.send(1).admission.isLight).to.equal(true);
  });

  it("starts requests in order and without recursion, even if each ends at once", () => {
    const flood = node().client().send(1_024);
    const order: number[] = [];
    for (let at = 0; at < 50_000; at += 1)
      flood.admission.admit({ bytes: 0, begin: () => flood.admission.ended(Math.sign(order.push(at)), 0) });
    flood.answer();
    expect(order).to.have.length(50_000);
    expect(order.every((number, at) => number === at)).to.equal(true);
  });

  it("never takes equal clients for light ones, although each often has nothing in progress", () => {
    const { client, scheduler } = node();
    const clients = [client(), client(), client(), client()];
    for (let round = 0; round < 200; round += 1, clock.pass(20))
      for (const each of clients) expect(each.answer().send(16, 16 * KIB).running).to.have.length(16);
    expect([scheduler.bound, clock.delays()]).to.deep.equal([Infinity, []]);
  });

  it("shares by cost among clients of different sizes, and lets no latecomer make up for its absence", () => {
    const { client } = node();
    const [light, small] = [client(), client().send(20_000, 16 * KIB)];
    const round = (...floods: Client[]): void => {
      light.send(1).answer();
      clock.pass(20);
      for (const flood of floods) flood.answer();
    };
    for (let rounds = 0; rounds < 100; rounds += 1) round(small);
    const [large, before] = [client().send(1_000, 100 * KIB), small.servedBytes];
    for (let rounds = 0; rounds < 200; rounds += 1) round(small, large);
    expect((small.servedBytes - before) / large.servedBytes).to.be.within(0.85, 1.1);
  });

  it("does not make a client pay later for the room that nobody else wanted", () => {
    const { client } = node({ requests: 1_024, bytes: 1 });
    const [early, late] = [client(), client()];
    for (let puts = 0; puts < 200; puts += 1) early.send(1, 100 * KIB).answer();
    const floods = [late, early].map((each) => each.send(500, 100 * KIB));
    const before = early.servedBytes;
    for (let round = 0; round < 50; round += 1) for (const flood of floods) flood.answer();
    expect((early.servedBytes - before) / late.servedBytes).to.be.within(0.9, 1.1);
  });

  it("keeps the heavy clients' work small while a smaller client is active, and no longer", () => {
    for (const [callers, fitting] of [
      [1, 4],
      [64, 64],
    ] as const) {
      const { client } = node();
      const [flood, smaller] = [client().send(2_000, 16 * KIB), client().send(callers)];
      expect([smaller.running.length, flood.answer().running.length]).to.deep.equal([callers, fitting]);
      clock.pass(101);
      expect(flood.answer().running).to.have.length(512);
    }
  });

  it("still knows of a light client after heavy ones have begun with a small request", () => {
    const { client } = node();
    const newcomers = Array.from({ length: 3 }, client);
    newcomers[0]?.send(1);
    client().send(2);
    const flood = client().send(2_000, 16 * KIB);
    for (const newcomer of newcomers) newcomer.send(1);
    for (const newcomer of newcomers.toReversed()) newcomer.send(1, 100 * KIB).admission.close();
    expect(flood.answer().running).to.have.length(4);
  });

  it("goes by the smallest active client, although a larger one has asked since", () => {
    const { client } = node();
    const flood = client().send(2_000, 16 * KIB);
    const larger = client().send(64);
    client().send(1);
    clock.pass(1);
    larger.answer().send(64);
    expect(flood.answer().running).to.have.length(4);
  });

  it("holds no request of one heavy client behind the slow small requests of another", () => {
    const { client } = node();
    const stuck = client().send(2_000);
    client().send(1);
    const other = client()
      .send(1, 70 * KIB)
      .send(1);
    expect([stuck.running.length, other.running.length, other.isFull]).to.deep.equal([1_024, 2, false]);
  });

  it("starves none of many writers that have queued beside a light client", () => {
    const { client } = node();
    const writers = Array.from({ length: 64 }, () => client().send(1, 256 * KIB));
    client().send(1).answer();
    for (let round = 0; round < 20; round += 1)
      for (const writer of writers) {
        clock.pass(4);
        if (writer.running.length > 0) writer.answer().send(1, 256 * KIB);
      }
    expect(Math.min(...writers.map(({ servedBytes }) => servedBytes / (256 * KIB)))).to.be.at.least(18);
  });

  it("begins what has waited beside a light client once that is silent, although no request ends", () => {
    const { client } = node();
    client().send(1).answer();
    const [slow, next] = [client().send(1, 300 * KIB), client().send(1, 100 * KIB)];
    expect([slow.running.length, next.running.length]).to.deep.equal([1, 0]);
    clock.pass(101);
    expect(next.running).to.have.length(1);
  });

  it("polls again whether a light client is silent, if it was not the first time", () => {
    const { client } = node();
    const light = client().send(1).answer();
    const flood = client().send(2, 300 * KIB);
    for (let puts = 0; puts < 5; puts += 1, clock.pass(60)) light.send(1).answer();
    expect(flood.running).to.have.length(1);
    for (let polls = 0; polls < 6; polls += 1) clock.pass(100);
    expect(flood.running).to.have.length(2);
  });

  it("remembers a light client across its pauses, drains before its return, and forgets it after 2 s", () => {
    const { client } = node();
    const light = client().send(1).answer();
    const flood = client().send(5_000, 16 * KIB);
    clock.pass(1_000);
    light.send(1).answer();
    const running = [900, 70, 1_000, 200].map((ms) => (clock.pass(ms), flood.answer().running.length));
    expect(running).to.deep.equal([16, 4, 16, 512]);
  });

  it("remembers light clients that connect anew for each request", () => {
    const { client } = node();
    for (let puts = 0; puts < 2; puts += 1, clock.pass(1_000)) client().send(1).answer().admission.close();
    expect(client().send(2_000).answer().running).to.have.length(256);
  });

  it("lets a flood have more in progress beside a light client if the members are far apart", () => {
    const { client } = node(LIMITS, 30);
    client().send(1);
    expect(client().send(2_000).running).to.have.length(640);
  });

  it("follows the leader's word on whether a light request is near", () => {
    const { scheduler } = node();
    const bounds = [false, true, false].map(
      (isNear) => (scheduler.heardFromLeader(isNear), scheduler.refresh(), scheduler.bound),
    );
    expect(bounds).to.deep.equal([Infinity, 64 * KIB, 256 * KIB]);
  });

  it("takes it for a bug if a client gives back more or less than it has taken", () => {
    for (const [requests, bytes] of [
      [2, KIB],
      [1, 2 * KIB],
      [1, 0],
    ] as const)
      expect(() => node().client().send(1, KIB).admission.ended(requests, bytes)).to.throw("gives back");
  });

  it("starts nothing of a closed client, and gives back what it held", () => {
    const { client, scheduler } = node();
    const flood = client().send(2_000, 16 * KIB);
    flood.admission.close();
    expect(flood.answer().running).to.deep.equal([]);
    expect(Object.values(scheduler.counters.totals).filter(Boolean)).to.deep.equal([]);
  });

  describe("of large writes beside a light client", () => {
    /** Runs writes of 10 ms beside requests of 2 ms. Returns the writes' share of the time, and of the requests they met. */
    function beside(pauseMs: number): { busy: number; met: number } {
      const { client } = node();
      const [light, flood] = [client(), client().send(1, 512 * KIB)];
      const [warmUpMs, spanMs] = [3_000, 10_000];
      const met: number[] = [];
      let [workedMs, busyMs] = [0, 0];
      for (let ms = 0; ms < warmUpMs + spanMs; ms += 1, clock.pass(1)) {
        if ((ms - 2) % (pauseMs + 2) === 0) light.answer();
        const isAsking = ms % (pauseMs + 2) === 0;
        if (isAsking) light.send(1);
        if (workedMs === 10) {
          flood.answer().send(1, 512 * KIB);
          workedMs = 0;
        }
        if (isAsking && ms >= warmUpMs) met.push(flood.running.length);
        workedMs += flood.running.length;
        if (ms >= warmUpMs) busyMs += flood.running.length;
      }
      return { busy: busyMs / spanMs, met: met.filter(Boolean).length / met.length };
    }

    for (const [pauseMs, busyMin, metMax] of [
      [0, 1 / 3, 0.4],
      [3, 1 / 3, 0.4],
      [20, 0.4, 0],
      [100, 0.8, 0],
      [1_000, 0.97, 0],
    ] as const)
      it(`keeps them out of the way of a client that pauses for ${pauseMs} ms, and lets them use the pauses`, () => {
        const { busy, met } = beside(pauseMs);
        expect(busy).to.be.at.least(busyMin);
        expect(met).to.be.at.most(metMax);
      });

    it("lets the next begin once the credit is spent, although the light request is unanswered", () => {
      const { client } = node();
      client().send(1);
      const flood = client().send(9, 512 * KIB);
      clock.pass(20);
      flood.answer();
      expect([34, 1].map((ms) => (clock.pass(ms), flood.running.length))).to.deep.equal([0, 1]);
    });

    it("keeps no writer waiting for much more than a second, however many there are", () => {
      const { client } = node();
      const light = client().send(1);
      const writers = Array.from({ length: 64 }, () => client().send(1, 256 * KIB));
      while (writers.some(({ servedBytes }) => servedBytes === 0)) {
        light.answer().send(1);
        const running = writers.filter((writer) => writer.running.length > 0);
        clock.pass(10);
        for (const writer of running) writer.answer();
      }
      expect(clock.nowMs).to.be.below(1_000 + 64 * 10);
    });
  });

  describe("of large reads", () => {
    /** Returns clients whose last reply had a mebibyte. */
    async function pollers(client: () => Client, count: number): Promise<Client[]> {
      const clients = Array.from({ length: count }, client);
      for (const each of clients) await each.read().reply(1024 * KIB);
      return clients;
    }

    it("begins one in each turn, and takes the clients in turn", async () => {
      const [one, other] = (await pollers(node().client, 2)) as [Client, Client];
      one.read(5);
      other.read(5);
      expect(one.reads.length + other.reads.length).to.equal(1);
      for (let turns = 0; turns < 20; turns += 1) await nextTurn();
      expect([one.reads.length, other.reads.length]).to.deep.equal([4, 4]);
    });

    /** Returns how many of the poller's next three reads run at once while `light` is active. */
    async function readsBesideLight(light: Client, poller: Client): Promise<number> {
      light.send(1).answer();
      clock.pass(20);
      poller.read(3);
      for (let turns = 0; turns < 3; turns += 1) await nextTurn();
      return poller.reads.length;
    }

    it("runs one at a time beside a light client, whose own read passes, but not behind a long scan", async () => {
      const { client } = node();
      const [poller] = (await pollers(client, 1)) as [Client];
      const light = client().send(1).answer();
      clock.pass(20);
      poller.read(3);
      await nextTurn();
      expect([poller.reads.length, light.read().reads.length]).to.deep.equal([1, 1]);
      for (let steps = 0; steps < 256; steps += 1) poller.reads[0]?.read.countScanStep();
      await nextTurn();
      expect(poller.reads).to.have.length(2);
    });

    it("runs one at a time beside a light client after a long scan has ended", async () => {
      const { client } = node();
      const [poller] = (await pollers(client, 1)) as [Client];
      poller.read();
      for (let steps = 0; steps < 256; steps += 1) poller.reads[0]?.read.countScanStep();
      await poller.reply(10);
      expect(await readsBesideLight(client(), poller)).to.equal(1);
    });

    /** Returns a poller whose next read yields for 35 ms to a light request that is in progress. */
    async function yielding(client: () => Client): Promise<Client> {
      const [poller] = (await pollers(client, 1)) as [Client];
      client().send(1);
      poller.read();
      clock.pass(20);
      await poller.reply(1024 * KIB);
      return poller.read();
    }

    it("gives way to a light request for as long as its credit lasts, while a light client's read passes", async () => {
      const { client } = node();
      const poller = await yielding(client);
      expect(client().read().reads).to.have.length(1);
      expect([34, 1].map((ms) => (clock.pass(ms), poller.reads.length))).to.deep.equal([0, 1]);
    });

    it("does not give way while a light client's read waits in the same queue", async () => {
      const { client } = node();
      await yielding(client);
      const light = client().read(9);
      expect(light.admission.waitingReads).to.equal(1);
      for (let replies = 0; replies < 2; replies += 1) await light.reply(10);
      expect(light.admission.waitingReads).to.equal(0);
    });

    it("gives way again after a light client has left with reads waiting", async () => {
      const { client } = node();
      const leaver = client().read(10);
      expect(leaver.admission.waitingReads).to.equal(2);
      leaver.admission.close();
      while (leaver.reads.length > 0) await leaver.reply(10);
      expect((await yielding(client)).reads).to.have.length(0);
    });

    it("gives way on a follower while entries keep arriving, although it sees no light client", async () => {
      const { client, scheduler } = node();
      const [poller] = (await pollers(client, 1)) as [Client];
      clock.pass(200);
      poller.read(2);
      for (let entries = 0; entries < 2; entries += 1, clock.pass(1)) scheduler.appliedAsFollower();
      await poller.reply(1024 * KIB);
      expect(poller.reads).to.have.length(0);
      clock.pass(4);
      expect(poller.reads).to.have.length(1);
    });

    it("takes a client for heavy by the keys that it visits, however small its replies are", async () => {
      const counter = node().client().read();
      for (const { read } of counter.reads) read.scanSteps = 40;
      await counter.reply(10);
      expect(counter.admission.isLight).to.equal(false);
    });
  });
});

describe("the scheduler's input (C5)", () => {
  const clock = stoppedClock();
  const socket = () => ({
    turn: 0,
    turnBytes: 0,
    isHeld: false,
    hold(isHeld: boolean) {
      this.isHeld = isHeld;
    },
  });

  it("pauses the fast sockets of a full turn, and resumes some in each later turn, without a timer", async () => {
    const { scheduler } = node();
    const [slow, fast] = [socket(), Array.from({ length: 48 }, socket)];
    const held = (): number => fast.filter(({ isHeld }) => isHeld).length;
    for (const each of fast) scheduler.received(each, 64 * KIB);
    scheduler.received(slow, 32 * KIB);
    const counts = [held()];
    while (held() > 0) counts.push(await nextTurn().then(held));
    expect([counts, slow.isHeld, clock.delays()]).to.deep.equal([[40, 24, 8, 0], false, []]);
  });

  it("never pauses a socket that delivers little in each turn, however full the turns are", async () => {
    const { scheduler } = node();
    const slow = socket();
    for (let turns = 0; turns < 3; turns += 1, await nextTurn()) {
      scheduler.received(socket(), 1024 * KIB);
      scheduler.received(slow, 32 * KIB);
      expect(slow.isHeld).to.equal(false);
    }
  });

  it("renders one page in a turn", async () => {
    const { scheduler } = node();
    let pages = 0;
    for (let asked = 0; asked < 3; asked += 1) scheduler.serveHttp(() => (pages += 1));
    expect([pages, await nextTurn().then(() => pages)]).to.deep.equal([1, 2]);
  });
});
