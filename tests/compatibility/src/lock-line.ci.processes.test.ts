// A contender's only requests that depend on the line are the reads of `WaitingLine.ahead`, and a watch of its result.
import { pathToFileURL } from "node:url";
import type { Client } from "@raftkv/client";
import { Random, byTier, seed, skipFor } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { LAST_RELEASE } from "./releases.js";

const HOLDERS = [1, 2, 3, 5, 12, Infinity, Infinity];

interface Step {
  readonly requests: readonly unknown[];
  readonly result: { readonly blockers: readonly { readonly key: Uint8Array }[] };
}

/** Returns a function that begins a contender's turn with this build. Each call of its result is the next search. */
async function contenderOf(build: Build, client: Client) {
  const index = build.entryPoints.find(({ specifier }) => specifier === "@raftkv/client")?.code ?? "";
  const { WaitingLine } = await import(new URL("recipes/waiting-line.js", pathToFileURL(index)).href);
  const requests: unknown[] = [];
  const getRange = (...args: Parameters<Client["getRange"]>) => (
    requests.push(args),
    client.getRange(...args)
  );
  const recorder = { getRange };
  return (name: string, holders: number, own: object | null) => {
    const line = new WaitingLine(recorder, "lock", name, holders);
    let result: Step["result"] | null = null;
    return async (): Promise<Step> => {
      result = (await line.ahead(own, result, {})) as Step["result"];
      return { result, requests: requests.splice(0) };
    };
  };
}

describe(`a turn in a lock's line (seed ${seed()})`, () => {
  it(`makes the same requests as in ${LAST_RELEASE.version}, with mixed holders (C32)`, async function () {
    skipFor(this, whyNoReleasedBuild(LAST_RELEASE));
    const client = await (await startCluster({ nodes: 1 })).connect();
    const builds = [
      await contenderOf(await releasedBuild(LAST_RELEASE), client),
      await contenderOf(TODAY, client),
    ];
    const random = new Random(seed());
    const grant = () => client.lease({ ttlSeconds: 600 });
    const leases = await Promise.all(Array.from({ length: 60 }, grant));
    const counts = { searches: 0, reads: 0 };
    for (let turn = 0; turn < byTier(60, 1_000); turn += 1) {
      const name = `l${random.below(2)}`;
      const usual = random.pick(HOLDERS);
      // Lease ids order the keys, so shuffled leases give a line whose keys are out of order.
      const drawn = [...random.shuffled(leases)].slice(0, 1 + random.below(40));
      const line = (random.chance(0.5) ? drawn : drawn.toSorted((a, b) => a.id - b.id)).map((lease) => ({
        lease,
        key: `${name}/${lease.id.toString(16).padStart(14, "0")}`,
        holders: random.chance(0.15) ? random.pick(HOLDERS) : usual,
      }));
      await client.delete({ prefix: `${name}/` });
      const data = Array.from({ length: random.pick([0, 0, 5, 50]) }, (_, at) => `${name}/${at % 2}x${at}`);
      await Promise.all(data.map((key) => client.put(key, "")));
      const entries = await Promise.all(
        line.map(async (one) => {
          const value = one.holders === 1 ? "" : `raftkv-holders=${one.holders}`;
          return { ...one, token: (await client.put(one.key, value, { lease: one.lease })).revision };
        }),
      );
      const own = random.pick(entries);
      const isNewcomer = random.chance(0.2);
      const searches = builds.map((begin) => begin(name, own.holders, isNewcomer ? null : own));
      for (let isWaiting = true; isWaiting;) {
        const [released, today] = (await Promise.all(searches.map((search) => search()))) as [Step, Step];
        expect(today, `turn ${turn}`).to.deep.equal(released);
        counts.searches += 1;
        counts.reads += today.requests.length;
        const { blockers } = today.result;
        await Promise.all(blockers.map(({ key }) => client.delete(key)));
        isWaiting = !isNewcomer && blockers.length > 0;
      }
    }
    expect(counts.reads, "some searches took several pages").to.be.above(counts.searches);
  });
});
