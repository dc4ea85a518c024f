// New clusters with certificates begin with authentication on. Those that 0.12.0 has founded stay as they are (A12).
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { PATIENCE_MS, PATIENTLY, closeWithTest, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const RELEASE = RELEASES[11];
const NAMES = ["n1", "n2", "n3"];

type Members = Record<string, { readonly client: string; readonly peer: string }>;
type Start = (
  build: Build,
  folder: string,
  name: string,
  members: Members,
) => Promise<{ close(): Promise<void> }>;

/** Runs a node from its folder. Today's build gets `newFlags` too. */
function fromFolder(...newFlags: string[]): Start {
  return async (build, folder) => {
    const args = [
      "node",
      "start",
      "--config",
      join(folder, "raftkv.yaml"),
      ...(build === TODAY ? newFlags : []),
    ];
    const child = spawn(process.execPath, [build.executable, ...args], { stdio: "ignore" });
    const ended = once(child, "exit");
    return { close: async () => void (child.kill(), await ended) };
  };
}

const embedded: Start = async (build, folder, name, members) => {
  const entry = pathToFileURL(
    join(build.executable, "../../dist", build === TODAY ? "embed.js" : "server/embed.js"),
  );
  const { embedNode } = (await import(entry.href)) as { embedNode: (options: object) => ReturnType<Start> };
  const [caFile, certFile, keyFile] = ["ca", "cert", "key"].map((part) => join(folder, `${part}.pem`));
  const [dataDir, settings] = [join(folder, "data"), { logLevel: "silent" }];
  return embedNode({ name, dataDir, members, settings, tls: { caFile, certFile, keyFile } });
};

const KINDS: Readonly<Record<string, Start>> = {
  "the folders of setup": fromFolder(),
  "settings that gain --initial-auth, as the manifests do": fromFolder("--initial-auth"),
  embedNode: embedded,
};

describe(`a cluster of ${RELEASE.version} with certificates, once it is upgraded (A12)`, () => {
  let released: Build;
  before(async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    released = await releasedBuild(RELEASE);
  });

  for (const [kind, start] of Object.entries(KINDS))
    for (const hasUsers of [false, true]) {
      const mark = start === embedded && !hasUsers ? "" : " @long";
      it(`locks no client out, from ${kind}, ${hasUsers ? "with" : "without"} users${mark}`, async () => {
        const dir = join(temporaryDirectory(), "setup");
        const ports = await freePorts(6);
        const addressAt = (at: number): string => `127.0.0.1:${ports[at]}`;
        const members = Object.fromEntries(
          NAMES.map((name, at) => [name, { client: addressAt(at), peer: addressAt(at + 3) }]),
        );
        const env = { RAFTKV_CLIENT_DIR: join(dir, "clients", "root") };
        const must = async (line: string): Promise<string> => {
          const { exitCode, stderr, stdout } = await released.command(line.split(" "), { env });
          expect(exitCode, stderr).to.equal(0);
          return stdout;
        };
        const health = () =>
          until("health passes", async () => {
            const answer = await TODAY.command(["health", PATIENTLY], { env });
            return answer.exitCode === 0 && answer;
          });
        const launch = async (build: Build, name: string) =>
          closeWithTest(await start(build, join(dir, "nodes", name), name, members));

        await must(
          `setup ${NAMES.map((name, at) => `${name}=${addressAt(at)}:${ports[at + 3]}`).join(" ")} --dir ${dir}`,
        );
        await must(`setup client app --dir ${dir}`);
        const nodes = await Promise.all(NAMES.map((name) => launch(released, name)));
        await health();
        const userSteps = ["auth enable --create-root", "user add app --no-password", "role add app"];
        for (const line of hasUsers
          ? [...userSteps, "role allow app readwrite app/ --prefix", "user grant app app"]
          : [])
          await must(`${line} ${PATIENTLY}`);
        const settings = async (): Promise<unknown[]> => {
          const json = async (line: string) =>
            JSON.parse(await must(`${line} --json ${PATIENTLY}`)) as object;
          const { keepMs, source } = (await json("admin history")) as Record<string, unknown>;
          return [
            keepMs,
            source,
            await json("auth status"),
            await json("user list"),
            await json("role list"),
          ];
        };
        const before = await settings();

        const read = (file: string): string => readFileSync(join(dir, "clients", "app", file), "utf8");
        const tls = { ca: read("ca.pem"), cert: read("cert.pem"), key: read("key.pem") };
        const { connect } = await TODAY.load("@raftkv/client");
        await must(`kv put app/old kept ${PATIENTLY}`);
        await Promise.all(nodes.map((node) => node.close()));
        await Promise.all(NAMES.map((name) => launch(TODAY, name)));
        await health();

        const client = closeWithTest(
          await connect({ endpoints: read("endpoints"), tls, timeoutMs: PATIENCE_MS }),
        );
        await client.put("app/new", "value");
        expect(await client.count({ prefix: "app/" })).to.equal(2);
        expect(await settings()).to.deep.equal(before);
        expect((await health()).stderr.includes("authentication is off")).to.equal(!hasUsers);
      });
    }
});
