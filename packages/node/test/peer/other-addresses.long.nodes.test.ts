import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { formatHostPort, freePorts } from "@raftkv/node";
import type { HostPort, NodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { codeOf } from "../support/code-of.js";

type Place = Pick<NodeOptions, "listenClient" | "listenPeer">;

const NAMES = ["n1", "n2", "n3"];

async function newPlace(): Promise<Place> {
  const [client = 0, peer = 0] = await freePorts(2);
  const at = (port: number): HostPort => ({ host: "127.0.0.1", port });
  return { listenClient: at(client), listenPeer: at(peer) };
}

describe("members that come back with their data under other addresses (R25)", () => {
  let nodes: LocalNodes;
  let client: Client | null = null;

  const peerOf = (name: string): string => formatHostPort(nodes.option(name).listenPeer);
  const placeOf = (name: string): Place => {
    const { listenClient, listenPeer } = nodes.option(name);
    return { listenClient, listenPeer };
  };

  async function clientOf(endpoints: string[]): Promise<Client> {
    await client?.close();
    client = await nodes.connect({ endpoints });
    return client;
  }

  beforeEach(async () => {
    nodes = await startCluster();
    await (await clientOf(nodes.endpoints)).put("k", "before");
  });

  /** All lose power. `list` is their `--initial-cluster` afterwards: with the new addresses, as it was, or left out. */
  async function comeBack(
    moved: Readonly<Record<string, Place>>,
    list: "new" | "old" | "none",
  ): Promise<void> {
    await Promise.all(NAMES.map((name) => nodes.kill(name)));
    const places = new Map(NAMES.map((name) => [name, moved[name] ?? placeOf(name)]));
    const listed = [...places].map(([name, { listenPeer }]) => ({ name, witness: false, ...listenPeer }));
    for (const [name, place] of places) {
      const before = nodes.option(name);
      nodes.change(name, {
        ...place,
        advertiseClient: place.listenClient,
        advertisePeer: place.listenPeer,
        start: "resume",
        initialCluster: { new: listed, old: before.initialCluster, none: [] }[list],
      });
    }
    await nodes.start();
  }

  async function reachesAll(asked: Client): Promise<void> {
    const { revision } = await asked.put("latest", "v");
    const have = async (): Promise<true | null> =>
      (await nodes.statuses()).every((status) => status.revision >= revision) ? true : null;
    await until("all have applied a put", have);
  }

  /** Each of them can lead both others, and a client that knows one of those finds it. */
  async function allServe(): Promise<void> {
    for (const [i, name] of NAMES.entries()) {
      const asked = await clientOf([nodes.endpoint(NAMES.at(i - 1) ?? "")]);
      const leads = async (): Promise<true | null> =>
        (await codeOf(asked.members.transferLeadership({ to: name }))) === "none" ? true : null;
      await until(`${name} leads`, leads);
      await reachesAll(asked);
      expect((await asked.get("k"))?.text()).to.equal("before");
    }
  }

  async function updateAll(): Promise<void> {
    const asked = await clientOf(nodes.endpoints);
    const { members } = asked;
    for (const name of NAMES) await members.update(name, { peer: peerOf(name) });
    expect((await members.list()).map(({ peer }) => peer)).to.deep.equal(NAMES.map(peerOf));
    // A member that missed the change, and then moves without a list, knows no address at which anybody is.
    await reachesAll(asked);
  }

  it("find each other by --initial-cluster when all have moved, and need it no more after `member update`", async () => {
    await comeBack({ n1: await newPlace(), n2: await newPlace(), n3: await newPlace() }, "new");
    await allServe();
    await updateAll();
    await comeBack({}, "none");
    await allServe();
  });

  it("find each other without a list through one that has stayed, before and after the members were changed", async () => {
    await comeBack({ n2: await newPlace(), n3: await newPlace() }, "none");
    await allServe();
    await updateAll();
    await comeBack({ n1: await newPlace(), n2: await newPlace() }, "none");
    await allServe();
  });

  it("can swap their addresses, with the new list or the old one, and be updated to them", async () => {
    await comeBack({ n2: placeOf("n3"), n3: placeOf("n2") }, "new");
    await allServe();
    await updateAll();
    await comeBack({ n1: placeOf("n2"), n2: placeOf("n3"), n3: placeOf("n1") }, "old");
    await allServe();
    await updateAll();
    // Only who runs at another member's address may have it.
    const { members } = await clientOf(nodes.endpoints);
    expect(await codeOf(members.update("n1", { peer: peerOf("n2") }))).to.equal("MEMBER_EXISTS");
  });
});
