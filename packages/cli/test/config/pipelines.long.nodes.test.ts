import { isDeepStrictEqual } from "node:util";
import { Random, byTier, seed, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";
import { randomSettings } from "./random-settings.js";

const RELEASES = byTier(10, 25);
const KILLS = 2;
/** Editors and shells save the same text in these ways. */
const SAVED = [
  (text: string) => Buffer.from(text),
  (text: string) => Buffer.from(`\uFEFF${text.replaceAll("\n", "\r\n")}`),
];

describe("raftkv config apply from two pipelines", () => {
  // The second prefix has too many keys for a compare of each.
  for (const size of [12, 150])
    it(`leaves one whole file of about ${size} keys at every revision, while leaders are killed`, async () => {
      const random = new Random(seed());
      const cluster = await startCluster({ nodes: 3, settings: { maxTxnOperations: 64 } });
      const client = await cluster.connect();
      const env = { RAFTKV_ENDPOINTS: cluster.endpoints.join() };
      const run = (line: string, input: Buffer = Buffer.alloc(0)) =>
        raftkv(patient(line.split(" ")), { env, input });
      const base = new Map(Array.from({ length: size }, (_, at) => [`BASE${at}`, "x"]));
      const files: Map<string, string>[] = [];
      const apply = async (file: Map<string, string>, flags = ""): Promise<void> => {
        files.push(file);
        const text = JSON.stringify(Object.fromEntries(file), null, 2);
        const { code, err } = await run(
          `config apply - --into p --format json --prune --yes${flags}`,
          random.pick(SAVED)(text),
        );
        if (code !== 0) expect(err).to.match(/OUTCOME_UNKNOWN|UNAVAILABLE/);
      };
      await apply(base, " --in-steps");
      const seen: Map<string, string>[] = [];
      const mirror = await client.mirror(
        { prefix: "p/" },
        {
          onChange: () => void seen.push(new Map([...mirror].map(([key, value]) => [key.slice(2), value]))),
        },
      );

      let kills = 0;
      const isKilling = (): boolean => kills < KILLS;
      const pipeline = async (): Promise<void> => {
        let file = base;
        for (let count = 0; count < RELEASES || isKilling(); count += 1) {
          // Every second release or so only deletes, which no compare of a range notices by itself.
          const onlyDeletes = random.below(2) === 0 && file.size > size - 4;
          const from = random.pick([file, files.at(-1) ?? file]);
          file =
            onlyDeletes && from.size > size - 4
              ? new Map(from)
              : new Map([...base, ...randomSettings(random, 4, false)]);
          file.delete(random.pick([...file.keys()]));
          await apply(file);
        }
      };
      const killer = async (): Promise<void> => {
        for (; kills < KILLS; kills += 1) {
          const goal = seen.length + 5 + random.below(10);
          await until("some releases are through", () => seen.length >= goal);
          const { name } = await cluster.leader();
          await cluster.kill(name);
          await cluster.leader();
          await cluster.launch(name);
        }
      };
      await Promise.all([pipeline(), pipeline(), killer().finally(() => (kills = KILLS))]);
      await mirror.reach((await client.getRange({ prefix: "p/" })).revision);
      expect(seen.length).to.be.at.least(RELEASES);
      expect(seen.filter((state) => !files.some((file) => isDeepStrictEqual(file, state)))).to.deep.equal([]);

      for (const format of ["json", "yaml", "env"]) {
        if (format === "env")
          await apply(new Map([...base, ["A", "a 'b' #c\nd"], ["B", '{"zip": "01"}'], ["C", "$d\n#"]]));
        const shown = await run(`config show p --format ${format}`);
        for (const save of SAVED) {
          const { err, out } = await run(
            `config apply - --format ${format} --into p --prune`,
            save(String(shown.out)),
          );
          expect(String(out), `${format}: ${shown.err}${err}`).to.equal("nothing to change\n");
        }
      }
      // A shell and dotenv read no quoting of these two characters alike.
      await apply(new Map([...base, ["A", "it's $5"]]));
      expect((await run("config show p --format env")).err).to.contain("no quotes are safe");
    });
});
