import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as Cli from "@raftkv/cli";
import type * as Client from "@raftkv/client";
import type * as Etcd from "@raftkv/etcd";
import type * as Node from "@raftkv/node";
import type * as Protocol from "@raftkv/protocol";
import type * as PeerProtocol from "@raftkv/protocol/peer";

/** The root of this checkout. */
export const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

export interface Manifest {
  readonly name: string;
  readonly exports: Readonly<Record<string, string | { readonly types: string; readonly default: string }>>;
  readonly bin?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

export interface Package extends Manifest {
  readonly folder: string;
}

/** An importable module, such as `@raftkv/node/configuration`. */
export interface EntryPoint {
  readonly specifier: string;
  readonly code: string;
  readonly types: string;
}

export interface Answer {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The current types are used for every build, so the tests must call only what the release already had. */
interface Modules {
  "@raftkv/cli": typeof Cli;
  "@raftkv/client": typeof Client;
  "@raftkv/etcd": typeof Etcd;
  "@raftkv/node": typeof Node;
  "@raftkv/protocol": typeof Protocol;
  "@raftkv/protocol/peer": typeof PeerProtocol;
}

type RunCommandLine = (args: readonly string[], context: object) => Promise<number>;

/** Returns the packages in `root/packages`. */
export function packagesIn(root: string): Package[] {
  return readdirSync(join(root, "packages")).flatMap((name) => {
    const folder = join(root, "packages", name);
    if (!existsSync(join(folder, "package.json"))) return [];
    return { ...(JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest), folder };
  });
}

/** `./internal` serves only raftkv's own packages, so it is no part of a build's promised surface. */
function withoutInternal(whole: Package): Package {
  const exports = Object.entries(whole.exports).filter(([path]) => !/^\.\/internal(?:\/|$)/.test(path));
  return { ...whole, exports: Object.fromEntries(exports) };
}

/** A compiled raftkv, either the current one or a release. Files are found through package.json, so they may move. */
export class Build {
  readonly packages: readonly Package[];
  readonly entryPoints: readonly EntryPoint[];
  #runCommandLine: Promise<RunCommandLine> | null = null;

  constructor(root: string) {
    this.packages = packagesIn(root).map(withoutInternal);
    this.entryPoints = this.packages.flatMap(({ name, folder, exports }) =>
      Object.entries(exports).flatMap(([path, to]) =>
        typeof to === "string"
          ? []
          : {
              specifier: name + path.slice(1),
              code: join(folder, to.default),
              types: join(folder, to.types),
            },
      ),
    );
  }

  /** The path of the `raftkv` executable. */
  get executable(): string {
    const { folder, bin } = this.#package("@raftkv/cli");
    if (bin?.["raftkv"] === undefined) throw new Error(`${folder} has no command raftkv`);
    return join(folder, bin["raftkv"]);
  }

  async load<Name extends keyof Modules>(specifier: Name): Promise<Modules[Name]> {
    const entry = this.entryPoints.find((one) => one.specifier === specifier);
    if (entry === undefined) throw new Error(`no package exports ${specifier}`);
    return (await import(pathToFileURL(entry.code).href)) as Modules[Name];
  }

  /** Starts a node in this process that also serves etcd's API. */
  async startNode(options?: Node.NodeOptions): Promise<Node.RunningNode> {
    const { etcdApi } = await this.load("@raftkv/etcd");
    return (await this.load("@raftkv/node")).startNode(options, { protocols: [etcdApi] });
  }

  /** Streams, expiring keys and users were released together with the package `@raftkv/etcd`. */
  get hasStreams(): boolean {
    return this.packages.some(({ name }) => name === "@raftkv/etcd");
  }

  /** Returns the path and text of every compiled file in a package. */
  compiled(name: string): { readonly path: string; readonly text: string }[] {
    const dist = join(this.#package(name).folder, "dist");
    return readdirSync(dist, { recursive: true, encoding: "utf8" })
      .filter((path) => path.endsWith(".js"))
      .map((path) => ({ path: join(dist, path), text: readFileSync(join(dist, path), "utf8") }));
  }

  /** Runs `raftkv` within this process, because a hundred new processes would take half a minute. */
  async command(
    args: readonly string[],
    { env = {}, input = "" }: { readonly env?: Record<string, string>; readonly input?: string } = {},
  ): Promise<Answer> {
    const run = await (this.#runCommandLine ??= this.#findRunCommandLine());
    const printed = { stdout: "", stderr: "" };
    const into = (name: keyof typeof printed): Writable =>
      new Writable({
        write(chunk: Buffer, _encoding, done) {
          printed[name] += chunk.toString();
          done();
        },
      });
    const streams = { out: into("stdout"), err: into("stderr"), input: Readable.from([Buffer.from(input)]) };
    const exitCode = await run(args, { ...streams, env, cwd: "/", commandName: "raftkv" });
    return { exitCode, ...printed };
  }

  /** The package does not export `runCommandLine`, so this searches its compiled files. */
  async #findRunCommandLine(): Promise<RunCommandLine> {
    const file = this.compiled("@raftkv/cli").find(({ text }) =>
      /^export (?:async )?function runCommandLine\(/m.test(text),
    );
    if (file === undefined) throw new Error("no file of @raftkv/cli exports a function runCommandLine");
    const module = (await import(pathToFileURL(file.path).href)) as { runCommandLine: RunCommandLine };
    return module.runCommandLine;
  }

  #package(name: string): Package {
    const found = this.packages.find((one) => one.name === name);
    if (found === undefined) throw new Error(`there is no package ${name}`);
    return found;
  }
}

export const TODAY = new Build(ROOT);
