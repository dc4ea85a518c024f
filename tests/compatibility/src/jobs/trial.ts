// Runs a script once, alone or under a build's commands, brings it to an end, and reports what became of its programs.
import { spawn } from "node:child_process";
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { basename, join } from "node:path";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
import type { Build } from "../build.js";
import type { Ending, Script } from "./scripts.js";

/** A program that notes its signal and dies of it, or with a second argument goes on. It runs the lines of NAME.in. */
const ACT = `#!/bin/sh
for signal in TERM INT HUP QUIT; do
  trap "echo $signal >$1.signals; trap - $signal; kill -$signal $$" $signal
  [ -z "$2" ] || trap "echo $signal >>$1.signals" $signal
done
mkfifo "$1.in"; exec 9<>"$1.in"; echo $$ >"$1.pid"
while :; do read -r line <&9 && eval "$line"; done
`;
/** Runs a command as an interactive shell does, and keeps the terminal open afterwards. */
const AT_TERMINAL = "set -m; trap : INT; sh command.sh; echo $? >code; exec cat";

export interface Fate {
  readonly signals: string;
  /** A program `holds` if it outlives the command and is waited for. It `survives` if it runs once the lock is free. */
  readonly end: "ends" | "holds" | "survives";
  /** Is set if raftkv has let all of the grace period pass before it sent SIGTERM. */
  readonly isLate?: true;
}

export interface Outcome {
  readonly code: number;
  readonly programs: Readonly<Record<string, Fate>>;
}

export interface Place {
  readonly client: Client;
  readonly dir: string;
  readonly endpoint: string;
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "latin1").trim();
  } catch {
    return "";
  }
}

export class Trial {
  readonly #client: Client;
  readonly #script: Script;
  readonly #ending: Ending;
  readonly #isAlone: boolean;
  readonly #dir: string;
  /** The lock's name, or null if the script runs without a lock. */
  readonly #lock: string | null;
  readonly #names: readonly string[];
  readonly #child: ChildProcessWithoutNullStreams;
  #output = "";

  /** @param build is null for a script that runs alone. */
  constructor({ client, dir, endpoint }: Place, script: Script, ending: Ending, build: Build | null) {
    [this.#client, this.#script, this.#ending, this.#isAlone] = [client, script, ending, build === null];
    this.#dir = mkdtempSync(join(dir, "trial-"));
    // A program under su writes here too.
    chmodSync(this.#dir, 0o777);
    this.#names = [...script.text.matchAll(/\.\/act\W+(\w+)/g)].map(([, name = ""]) => name);
    const [id, under] = [basename(this.#dir), script.under ?? (["lock"] as const)];
    this.#lock = build !== null && under.includes("lock") ? `locks/${id}` : null;
    const operands = {
      lock: `${this.#lock} ${script.margin ?? ""}`,
      register: `services/${id} here`,
      "config run": "shop/",
      "config watch": "shop/",
    };
    const wrappers = under.map((name, index) => {
      const grace = (index === under.length - 1 ? script.grace : null) ?? "1h";
      const options = `--grace=${grace} --timeout=${PATIENCE_MS}ms`;
      return build === null
        ? ""
        : `'${process.execPath}' '${build.executable}' ${name} ${operands[name]} ${options} --`;
    });
    writeFileSync(this.#path("act"), ACT, { mode: 0o755 });
    writeFileSync(this.#path("job.sh"), script.text);
    writeFileSync(this.#path("command.sh"), `exec ${wrappers.join(" ")} sh job.sh`);
    const env = {
      ...process.env,
      NODE_EXTRA_CA_CERTS: "",
      RAFTKV_ENDPOINTS: endpoint,
      SHELL: "/bin/sh",
      _: "",
    };
    const [program, args] =
      ending === "Ctrl-C" ? ["script", ["-qec", AT_TERMINAL, "/dev/null"]] : ["sh", ["command.sh"]];
    this.#child = spawn(program, args, { cwd: this.#dir, env, detached: true });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.on("data", (text) => (this.#output += String(text)));
  }

  async outcome(): Promise<Outcome> {
    try {
      return await this.#observe();
    } catch (error) {
      throw new Error(`${this.#script.text}: ${(error as Error).message}\n${this.#output}`, { cause: error });
    } finally {
      for (const name of this.#living()) this.#tell(name, "exit");
      this.#child.kill("SIGKILL");
      for (const stream of this.#child.stdio) stream?.destroy();
      await until("its programs end", () => this.#living().length === 0);
    }
  }

  async #observe(): Promise<Outcome> {
    // A shell that is not yet waiting for its input would put off a trap until it has read a line.
    await until("its programs wait", () => this.#names.every((name) => this.#stateOf(name) === "S"));
    const lock = this.#ending === "a lost lock" ? null : this.#lock;
    const atRelease = lock === null ? null : this.#client.withLock(lock, () => this.#living());
    await this.#end();
    const holders: string[] = [];
    const awaited = (): string[] => {
      const pids = /waiting for the processes.*\r?\n/.exec(this.#output)?.[0].match(/\d+/g) ?? [];
      return this.#living().filter((name) => pids.some((pid) => pid === this.#read(`${name}.pid`)));
    };
    await until(
      "it ends or waits",
      () => this.#code() !== null || (!this.#script.grace && awaited().length > 0),
    );
    await this.#settle();
    if (this.#code() === null) holders.push(...awaited());
    for (const name of holders) this.#tell(name, "exit");
    const code = await until("it ends", () => this.#code());
    const survivors = (await atRelease) ?? this.#living();
    await this.#settle();
    const fateOf = (name: string): Fate => ({
      signals: this.#read(`${name}.signals`).replaceAll("\n", " "),
      end: survivors.includes(name) ? "survives" : holders.includes(name) ? "holds" : "ends",
      ...(this.#output.includes("sending SIGTERM to its children") ? { isLate: true } : {}),
    });
    return { code, programs: Object.fromEntries(this.#names.map((name) => [name, fateOf(name)])) };
  }

  /** A script that runs alone has no lock to lose, and is stopped as a supervisor would stop it: by its group. */
  async #end(): Promise<void> {
    if (this.#ending === "a normal end") this.#tell("step", "exit 0");
    else if (this.#ending === "Ctrl-C") this.#child.stdin.write("\u0003");
    else if (this.#isAlone) process.kill(-(this.#child.pid ?? Number.NaN), "SIGTERM");
    else if (this.#ending === "SIGTERM") this.#child.kill("SIGTERM");
    else await this.#client.delete({ prefix: `${this.#lock}/` });
  }

  /** Waits until each program has acted on the signals that were sent to it, by answering or dying. */
  async #settle(): Promise<void> {
    for (const name of this.#living()) {
      rmSync(this.#path("answer"), { force: true });
      this.#tell(name, ": >answer");
      await until(
        `${name} answers`,
        () => existsSync(this.#path("answer")) || !this.#living().includes(name),
      );
    }
  }

  #code(): number | null {
    if (this.#ending === "Ctrl-C") return this.#read("code") === "" ? null : Number(this.#read("code"));
    const { exitCode, signalCode } = this.#child;
    return signalCode === null ? exitCode : 128 + constants.signals[signalCode];
  }

  #living(): string[] {
    return this.#names.filter((name) => !"ZX".includes(this.#stateOf(name)));
  }

  #stateOf(name: string): string {
    return /\(act\) (\w)/.exec(textOf(`/proc/${Number(this.#read(`${name}.pid`))}/stat`))?.[1] ?? "X";
  }

  /** A pipe that is opened for reading too does not wait for its other end. */
  #tell(name: string, line: string): void {
    writeFileSync(this.#path(`${name}.in`), `${line}\n`, { flag: "r+" });
  }

  #read(file: string): string {
    return textOf(this.#path(file));
  }

  #path(file: string): string {
    return join(this.#dir, file);
  }
}
