import { until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { ServiceConnection } from "@raftkv/node";
import { Op, loginRequest } from "@raftkv/protocol";
import type { AuthChange } from "@raftkv/protocol";
import { expect } from "chai";
import { put, revisionOf, versionOf, write } from "../support/service-calls.js";
import { asProtocol, ask } from "../support/simulated.js";
import { WatchLog, WatchingClient } from "../support/watching-client.js";
import { WATCH } from "./requests.js";
import { DATA, adding, outcome, passwordOf } from "./support.js";

const ENABLE = { kind: "enable", force: false } as const;

/** Runs `act` at n1 with the member's own login, which may do everything. */
function asMember<T>(
  cluster: SimulatedCluster,
  act: (connection: ServiceConnection) => Promise<T>,
): Promise<T> {
  return asProtocol(cluster, "n1", (connection, { auth }) => act(connection.as(auth.own)));
}

async function change(cluster: SimulatedCluster, ...changes: AuthChange[]): Promise<void> {
  for (const wanted of changes)
    expect(await asMember(cluster, (member) => member.changeAuth(wanted)), wanted.kind).to.have.property(
      "authRevision",
    );
}

/** Turns authentication on, and returns a ticket of a user that may read and write `DATA`. */
async function enableWithTicket(cluster: SimulatedCluster): Promise<string> {
  await change(cluster, ...adding("root", null), ...adding("app", DATA), ENABLE);
  await cluster.settled();
  const reply = await ask(
    cluster,
    "n2",
    loginRequest(1, 0, { kind: "password", name: "app", password: passwordOf("app") }),
  );
  return (reply.op === Op.login && reply.ticket) || expect.fail(JSON.stringify(reply));
}

/** The revisions that a watch has received, and the refusal that has ended it. */
interface Watched {
  readonly revisions: number[];
  end: { code: string } | null;
}

/** Watches `DATA` at a member over the native protocol. */
async function watchNatively(cluster: SimulatedCluster, name: string, ticket: string): Promise<Watched> {
  const client = await WatchingClient.open(cluster.endpoint(name));
  await client.ask([loginRequest(1_000, 0, { kind: "ticket", ticket })]);
  const watched = new WatchLog(DATA, 2);
  await client.watch([watched]);
  return watched;
}

/** Watches `DATA` through a member's `Service`, and notes in `watched` what arrives. */
function watchThroughService(connection: ServiceConnection, watched: Watched): void {
  const watches = connection.watches({
    unsentBytes: 0,
    tell: (_, events) => watched.revisions.push(...events.map(({ change: { revision } }) => revision)),
    compacted: () => undefined,
    denied: (_, denial) => (watched.end = denial),
  });
  expect(watches.open(1, WATCH)).to.be.a("number");
}

/** Puts "d/w" until a put fails, which must be for lack of permission. */
async function writeUntilDenied(connection: ServiceConnection): Promise<void> {
  let last = "put";
  while (last === "put")
    last = await write(connection, put("d/w")).then(
      (result) => ("code" in result ? result.code : result.kind),
      ({ message }: Error) => message,
    );
  expect(last).to.match(/^PERMISSION_DENIED/);
}

const untilOpen = (cluster: SimulatedCluster, name: string) =>
  until(`${name} has its store`, () => cluster.inNode(name, (_node, service) => service.data() !== null));

describe("authentication on three members, some of which lag", () => {
  it("after a revocation, no write succeeds and no watch gets an event, at any member (A2) @ci", () =>
    simulate({}, async (cluster) => {
      const ticket = await enableWithTicket(cluster);
      const watched: Watched[] = [];
      const writing: Promise<void>[] = [];
      for (const name of cluster.names) {
        const throughService: Watched = { revisions: [], end: null };
        watched.push(await watchNatively(cluster, name, ticket), throughService);
        const writes = asProtocol(cluster, name, async (connection, { auth }) => {
          const login = (await auth.ofToken(auth.own, ticket)) ?? expect.fail("the ticket is refused");
          const app = connection.as(login);
          watchThroughService(app, throughService);
          await writeUntilDenied(app);
        });
        writing.push(writes);
      }
      await until("all watches have events", () => watched.every(({ revisions }) => revisions.length > 3));

      await change(cluster, { kind: "roleDeny", name: "app", range: DATA });
      const version = () => asMember(cluster, (member) => versionOf(member, "d/w", true));
      const versionAtAnswer = await version();
      // This write comes after the revocation, so no watch may get as far as its revision.
      const marker = revisionOf(await asMember(cluster, (member) => write(member, put("d/marker"))));

      await Promise.all(writing);
      await until("all watches have ended", () => watched.every(({ end }) => end !== null));
      expect(await version()).to.equal(versionAtAnswer);
      for (const { end, revisions } of watched) {
        expect(end?.code).to.equal("PERMISSION_DENIED");
        expect(Math.max(...revisions)).to.be.below(marker);
      }
    }));

  // n1 and n2 are killed so that n3 can neither learn of the change nor confirm that authentication is still off.
  it("a member that has missed `auth enable` gives its snapshot only to root (A6)", () =>
    simulate({}, async (cluster) => {
      // Every member learns root's password, and that authentication is off again.
      await enableWithTicket(cluster);
      await change(
        cluster,
        { kind: "userPassword", name: "root", password: Buffer.from("pw") },
        { kind: "disable" },
      );
      // A leader's handover would leave an entry beyond its checkpoint, and it would then save for nobody (S3).
      await cluster.stop("n3");
      await cluster.start("n3");
      await cluster.settled();
      await cluster.stop("n3");
      await change(cluster, ENABLE);
      for (const name of ["n1", "n2"]) cluster.kill(name);
      cluster.launch("n3");
      await untilOpen(cluster, "n3");
      // A snapshot contains the secrets that sign tickets.
      const statusWith = async (headers: Record<string, string>): Promise<number> =>
        (await cluster.page("n3", "/v1/snapshot?consistency=serializable", headers)).status;
      expect(await statusWith({})).to.equal(503);
      expect(await statusWith({ authorization: `Basic ${btoa("root:wrong")}` })).to.equal(503);
      expect(await statusWith({ authorization: `Basic ${btoa("root:pw")}` })).to.equal(200);
      await cluster.inNode("n3", async (_node, service) => {
        expect(service.auth.enabled).to.equal(false);
        const refusal = await service.saveSnapshot(() => expect.fail("a piece was handed out"));
        expect(refusal).to.include({ code: "UNAVAILABLE" });
      });
    }));

  it("a member without a leader answers UNAVAILABLE to a ticket of a user it may have missed (A5) @ci", () =>
    simulate({}, async (cluster) => {
      const ticket = Buffer.from(await enableWithTicket(cluster), "base64url");
      // The first byte makes this the ticket of a later user.
      const login = loginRequest(1, 0, {
        kind: "ticket",
        ticket: ticket.fill(1, 0, 1).toString("base64url"),
      });
      for (const name of cluster.names) await cluster.stop(name);
      cluster.launch("n1");
      await until("n1 has its users", () => cluster.inNode("n1", (_node, { auth }) => auth.enabled));
      expect(outcome(await ask(cluster, "n1", login))).to.equal("UNAVAILABLE");
      await cluster.start("n2");
      expect(outcome(await ask(cluster, "n1", login))).to.equal("LOGIN_FAILED");
    }));
});
