import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import type { MemberInfo } from "@raftkv/client";
import { freePorts } from "@raftkv/node";
import { directoryForEachTest, until } from "@raftkv/kit";
import { kindOf } from "../../dist/input/member-kind.js";
import { startLine } from "../../dist/commands/member-start.js";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { oneNode } from "../support/one-node.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";

describe("raftkv member list", () => {
  const info = (name: string, role: MemberInfo["role"], more: Partial<MemberInfo> = {}): MemberInfo => ({
    name,
    role,
    serverId: null,
    peer: "127.0.0.1:1",
    client: null,
    witness: false,
    willVote: false,
    leader: false,
    alive: null,
    lag: null,
    ...more,
  });
  const futureWitness = { witness: true, willVote: true };

  it("names each member's kind, and how many data members a witness needs before it can vote (R24)", () => {
    const n1 = info("n1", "voter", { leader: true });
    const [n2, n3] = [info("n2", "voter"), info("n3", "voter")];
    const w1 = info("w1", "voter", { witness: true });
    const w2 = info("w2", "learner", futureWitness);
    const w3 = info("w3", "unstarted", futureWitness);
    const kindAmong = (member: MemberInfo, ...others: MemberInfo[]): string =>
      kindOf(member, [member, ...others]);
    expect(kindAmong(n1)).to.equal("voter (leader)");
    expect(kindAmong(info("n2", "learner", { willVote: true }), n1)).to.equal("learner (will vote)");
    expect(kindAmong(info("n2", "learner"), n1)).to.equal("learner");
    expect(kindAmong(w2, n1)).to.equal("learner (witness, votes once 1 more with data does)");
    expect(kindAmong(w2, n1, n2)).to.equal("learner (witness, will vote)");
    expect(kindAmong(w2, n1, n2, w1)).to.equal("learner (witness, votes once 1 more with data does)");
    expect(kindAmong(w3, n1, w1)).to.equal("unstarted (witness, votes once 2 more with data do)");
    expect(kindAmong(w2, n1, n2, n3, w1)).to.equal("learner (witness, will vote)");
    expect(kindAmong(info("w4", "learner", { witness: true }), n1)).to.equal("learner (witness)");
  });
});

describe("raftkv member add", () => {
  it("prints the new node's start command, with --insecure unless its address is loopback (C9)", () => {
    const flags = (peer: string, witness = false): string[] =>
      [...startLine("n4", peer, { witness }).matchAll(/ --(join|witness|insecure)\b/g)].map(
        ([, flag = ""]) => flag,
      );
    for (const peer of ["127.0.0.1:7501", "127.0.0.9:7501", "[::1]:7501", "localhost:7501"])
      expect(flags(peer), peer).to.deep.equal(["join"]);
    for (const peer of ["10.0.0.4:7501", "[fd00::4]:7501", "127.example.org:7501", "n4:7501"])
      expect(flags(peer), peer).to.deep.equal(["join", "insecure"]);
    expect(flags("10.0.0.4:7501", true)).to.deep.equal(["join", "witness", "insecure"]);
  });
});

describe("raftkv member add --witness, with processes (R21, R24)", () => {
  const n1 = oneNode();
  const started = new Map<string, CommandProcess>();

  // This hook comes first, so that the processes end before their directories are removed.
  afterEach(async () => {
    for (const { child, ended } of started.values()) {
      child.kill("SIGKILL");
      await ended();
    }
  });
  const directory = directoryForEachTest();

  const command = (...args: string[]) => raftkv([...args, "--endpoints", n1.endpoint, PATIENTLY]);

  /** Adds a member and starts it with the printed command. Returns the first line that `member add` printed. */
  async function added(name: string, ...more: string[]): Promise<string> {
    const [peer = 0, client = 0] = await freePorts(2);
    const { code, err, out } = await command("member", "add", name, "--peer", `127.0.0.1:${peer}`, ...more);
    expect(code, err).to.equal(0);
    const [said = "", start = ""] = out.toString().trim().split("\n");
    expect(start).to.match(/^raftkv node start /);
    const args = start
      .replace("HOST:PORT", `127.0.0.1:${client}`)
      .replace("--data-dir DIR", `--data-dir ${name}`)
      .split(" ")
      .slice(1);
    started.set(name, startCommand(args, directory()));
    return said;
  }

  /** The row of a member, once it is of this kind and matches `more`. */
  async function row(name: string, kind: string, more = /^/): Promise<string> {
    let last = "";
    return until(`${name} is ${kind}`, async () => {
      const { out } = await command("member", "list");
      const found =
        out
          .toString()
          .split("\n")
          .find((line) => line.startsWith(`${name} `)) ?? "";
      last = out.toString();
      return found.includes(` ${kind} `) && more.test(found) ? found : null;
    }).catch((error: unknown) => {
      const said = [...started].map(([member, { output }]) => `${member} printed:\n${output()}`);
      throw new Error([`${name} is no ${kind}`, last, ...said].join("\n"), { cause: error });
    });
  }

  it("prints no start command for an existing member, which may not rejoin with an empty disk (R25)", async () => {
    const { out } = await command("member", "list", "--json");
    const [{ peer = "" } = {}] = JSON.parse(out.toString()) as { readonly peer?: string }[];
    const again = await command("member", "add", "n1", "--peer", peer);
    expect(again.out.toString()).to.match(/^n1 is already a member, .*run `raftkv member replace n1`\n$/);
    expect(again.code, again.err).to.equal(0);
  });

  it("`member replace` refuses a member that is running", async () => {
    const { code, err } = await command("member", "replace", "n1");
    expect(err).to.match(/n1 is running, .*stop it before you replace it.*MEMBER_EXISTS/);
    expect(code).to.not.equal(0);
  });

  it("a witness is a learner until it may vote, and then the cluster survives the loss of a data member", async () => {
    expect(await added("w1", "--witness")).to.contain("it votes once 1 more member with data does");
    // The witness is a learner from the first contact, but is not listed as alive while it is slow to open its log.
    await row("w1", "learner (witness, votes once 1 more with data does)", / yes +\d+$/);
    expect(await added("n2")).to.contain("it votes as soon as it is caught up");
    await row("n2", "voter");
    await row("w1", "voter (witness)");
    expect(existsSync(join(directory(), "w1", "wal"))).to.equal(true);
    expect(existsSync(join(directory(), "w1", "groups")), "a witness has no data").to.equal(false);

    const lost = started.get("n2");
    lost?.child.kill("SIGKILL");
    await lost?.ended();
    const put = await command("kv", "put", "k", "v");
    expect(put.code, put.err).to.equal(0);
    expect((await command("kv", "get", "k")).out.toString().trim()).to.equal("v");
  });
});
