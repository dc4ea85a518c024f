import { readFileSync, readdirSync } from "node:fs";
import { PassThrough } from "node:stream";
import { Random, byTier, seed } from "@raftkv/kit";
import { expect } from "chai";
import { parseWords } from "../../../dist/command-line.js";
import { COMMANDS, loadCommands } from "../../../dist/commands.js";
import { syntaxOf } from "../../../dist/input/parsing/syntax.js";
import type { Syntax } from "../../../dist/input/parsing/syntax.js";
import { raftkv } from "../../support/captured.js";

type Parsed = Readonly<Record<string, unknown>>;

const DASHED = [
  "---",
  "----=",
  "-x",
  "-h",
  "-hush",
  "- host: a\n- host: b",
  "--x=y",
  "--json\nx",
  "--help",
  "--version",
  "--get-yargs-completions",
  "--_",
  "--$0",
  "--constructor",
];
const PLAIN = [
  "",
  " ",
  "-",
  "-5",
  "-.5",
  "-1e3",
  "-0",
  "true",
  "false",
  "True",
  "no",
  "null",
  "help",
  "version",
  "completion",
  "007",
  "1e3",
  "0x10",
  "1.0",
  "9007199254740993",
  '"a"',
  "'a'",
  "a=b",
  "a,b",
  "kv",
  "__proto__",
  "\u{1f600}",
  "\udcff",
];

async function read(words: readonly string[]): Promise<Parsed | "refused" | "printed"> {
  const sink = new PassThrough().resume();
  try {
    const { action, parsed } = await parseWords(words, {
      out: sink,
      err: sink,
      input: sink,
      env: {},
      cwd: "/",
      commandName: null,
    });
    return action === null ? "printed" : parsed;
  } catch (error) {
    expect(error, JSON.stringify(words)).to.include({ code: "USAGE" });
    return "refused";
  }
}

function* commandsBelow(path: readonly string[], syntax: Syntax): Generator<[readonly string[], Syntax]> {
  if (syntax.options.size > 0) yield [path, syntax];
  for (const [name, inner] of syntax.commands) yield* commandsBelow([...path, name], inner());
}

/** Each trial is a line, the arguments that it must yield, and whether it may be refused instead. */
function* trials(
  path: readonly string[],
  syntax: Syntax,
  random: Random,
): Generator<[string[], Parsed, boolean]> {
  const options = [...syntax.options];
  const awkward = [...DASHED, ...PLAIN, random.pick(options)[0]];
  const needed = options.flatMap(([name, { demandOption }]) => (demandOption ? [`--${name}=x`] : []));
  const usual = syntax.operands.map((name): string => (name === "kind" ? "user" : `the-${name}`));
  const named = (operands: readonly string[]) =>
    Object.fromEntries(syntax.operands.map((name, at) => [name, operands[at]]));
  const runsProgram = /^(?:lock|register|config,(?:run|watch))$/.test(path.join());
  const hasJson = syntax.options.has("json");
  for (const [at, name] of syntax.operands.entries()) {
    const word = random.pick(awkward);
    const operands = usual.with(at, word);
    const isChoice = name === "kind";
    // Without `--`, these words are questions wherever the line would be right without them, or has no other operand.
    const isQuestion =
      /^(?:-h|--help|--version|help)$/.test(word) &&
      (!syntax.operands.includes("value") || syntax.required < 2 || syntax.required < usual.length);
    if (!isQuestion) {
      yield [[...path, ...operands, ...needed], named(operands), isChoice || DASHED.includes(word)];
      if (hasJson)
        yield [
          [...path, ...operands.toSpliced(at, 0, "--json"), ...needed],
          { ...named(operands), json: true },
          true,
        ];
    }
    const escaped = usual.with(at, random.pick([word, "--", `--${random.pick(options)[0]}`]));
    yield [[...path, ...needed, "--", ...escaped], named(escaped), isChoice || runsProgram];
  }
  const line = [...path, ...usual, ...needed];
  const surplus = random.pick(PLAIN.filter((word) => word !== "help"));
  yield [[...line, surplus], { _: path[0] === "setup" ? [...path, surplus] : "no surplus" }, true];
  if (hasJson) yield [["--json", ...line], { ...named(usual), json: true }, false];
  const valued = options.filter(([, { type }]) => type !== "boolean");
  for (const [name, { choices, implies }] of random.shuffled(valued).slice(0, byTier(2, Infinity))) {
    const word = random.pick([...awkward, `--${random.pick(options)[0]}`]);
    const isInline = random.chance(0.5);
    const rest = line.filter((other) => other !== `--${name}=x`);
    const words = rest.toSpliced(
      random.between(0, rest.length),
      0,
      ...(isInline ? [`--${name}=${word}`] : [`--${name}`, word]),
    );
    const mayRefuse = (choices ?? implies) !== undefined || (!isInline && !PLAIN.includes(word));
    yield [words, { ...named(usual), [name]: word }, mayRefuse];
  }
}

describe("the reading of a command line", () => {
  for (const group of Object.keys(COMMANDS)) {
    it(`passes each awkward word to \`${group}\` unchanged, or refuses the line`, async () => {
      const random = new Random(seed() + Object.keys(COMMANDS).indexOf(group));
      const define = await loadCommands(group, { runs: () => () => undefined, afterDashes: [] });
      const commands = [...commandsBelow([], syntaxOf(define))];
      expect(commands).not.to.have.length(0);
      for (const [path, syntax] of commands)
        for (const [words, wanted, mayRefuse] of random
          .shuffled([...trials(path, syntax, random)])
          .slice(0, byTier(3, Infinity))) {
          const parsed = await read(words);
          if (parsed !== "refused" || !mayRefuse)
            expect(parsed, `RAFTKV_SEED=${seed()} ${JSON.stringify(words)}`)
              .to.be.an("object")
              .that.deep.includes(wanted);
        }
    });
  }

  const released: Readonly<Record<string, Parsed>> = {
    "kv put flag --json true": { key: "flag", value: "true", json: true },
    "kv del a true": { end: "true" },
    "kv del a --json -- true": { end: "true" },
    "kv del --prefix true": { key: "true", prefix: true },
    "kv range --prefix true": { key: "true", prefix: true },
    "kv range --json 0 9": { key: "0", end: "9" },
    "kv range --json no np": { key: "no", end: "np" },
    "kv del --json f m": { key: "f", end: "m" },
    "kv incr n --json 1": { by: "1" },
    "kv incr n --by 5": { by: "5" },
    "kv usage a/ --prefix": { prefix: "a/" },
    "kv history --by -- -x": { by: "-x" },
    "kv undo 5 --dryRun": { dryRun: true },
    "kv undo 5 --dry-run --dry-run=false": { dryRun: false },
    "kv --ttl 5s put k v --key f": { key: "k", ttl: "5s", tlsKey: "f" },
    "lock l -- ls --help": { name: "l" },
    "lock l -- ls -h x": { name: "l" },
    "kv put k \u00a0": { value: "\u00a0" },
    "kv del \u00a0k": { key: "\u00a0k" },
    "kv del k k\u00a0": { end: "k\u00a0" },
    "kv del \u00a0a \u00a0b": { end: "\u00a0b" },
    "kv del \ufeffa \uffff": { end: "\uffff" },
    "kv del k \x7f": { end: "\x7f" },
    "kv del \u00a0 k": { end: "k" },
    "role allow r write \u00a0 \u65e5": { end: "\u65e5" },
    "kv del k -- \u00a0": { end: "\u00a0" },
    "kv range k \u00a0": { end: "\u00a0" },
  };
  for (const [line, wanted] of Object.entries(released))
    it(`reads \`${line}\` as released`, async () => {
      expect(await read(line.split(" "))).to.deep.include(wanted);
    });

  it("still answers a request for help", async () => {
    for (const line of [
      "kv help",
      "export help",
      "kv put -h",
      "user grant ann --help",
      "kv put k v --help",
      "help kv put k",
      "-h kv",
      "kv -h put",
      "kv put k v -h",
      "kv put -h k v",
      "kv get -h k",
      "kv put k v -h x --help",
      "-h nope",
      "kv --version",
    ])
      expect(await read(line.split(" ")), line).to.equal("printed");
  });

  it("refuses a host after -h, wherever it stands", async () => {
    for (const line of [
      "kv put k v -h db -p 7401",
      "kv del -h db k",
      "status -h db",
      "-h db kv put k v",
      "kv -h db get k",
      "kv set k v -h db",
      "lock l -h db -- true",
      "kv get k -p 7401",
    ]) {
      const { code, err } = await raftkv(line.split(" "));
      expect([code, err.includes("--endpoints HOST:PORT (USAGE)")], line).to.deep.equal([2, true]);
    }
  });

  it("refuses a bound that starts with an invisible character", async () => {
    const lines = ["kv del k", "kv undo 5 k", "kv undelete k", "kv revert k", "role allow r write k"];
    for (const line of lines)
      for (const end of ["\u00a0", "\u00a0--json", "\u200b", "\ufeffx", "\u3000", "\u00ad", "\u3164"])
        expect(await read([...line.split(" "), end]), `${line} ${end}`).to.equal("refused");
    expect(await read(["kv", "del", "\u00a0", "\u65e5"])).to.equal("refused");
    expect(await read(["export", "k", "\u00a0--json"])).to.equal("refused");
  });

  it("warns of what it ignores, and of nothing else", async () => {
    const warnings = async (line: string, env: Record<string, string> = {}): Promise<string> => {
      const err = new PassThrough();
      await parseWords(line.split(" "), { out: err, err, input: err, env, cwd: "/", commandName: null });
      return String(err.read() ?? "");
    };
    const refusal = (env: Record<string, string>): Promise<string> =>
      warnings("health", env).then(
        () => "it is accepted",
        ({ message }: Error) => message,
      );
    expect(await warnings("health --endpoints a:1 --endpoints=b:2")).to.contain('"a:1" is ignored');
    expect(await warnings("health --endpoints u:secret@a:1 --endpoints b:2")).not.to.contain("secret");
    expect(await warnings("kv put k v --ttl 1s --ttl 2s")).to.contain("only the last --ttl counts");
    expect(await warnings("kv range k \u00a0")).to.contain("U+00A0");
    for (const name of [
      "RAFTKV_ENDPOINT",
      "RAFT_KV_ENDPOINTS",
      "raftkv_endpoints",
      "RAFKV_ENDPOINTS",
      "RAFTKV_URL",
    ])
      expect(await refusal({ [name]: "a:1" }), name).to.contain("mean RAFTKV_ENDPOINTS?");
    expect(await refusal({ RAFTKV_CLUSTERID: "1" })).to.contain("mean RAFTKV_CLUSTER_ID?");
    for (const env of [
      { RAFT_HOST: "a:1" },
      { RAFTKV_URL: "a:1", RAFTKV_CLIENT_DIR: "/c" },
      { RAFTKV_CA_CERT: "f" },
    ])
      expect(await warnings("health", env)).to.match(/^warning: .* has no effect/);
    expect([
      await warnings("health --timeout 1s --timeout 1s"),
      await warnings("health --endpoints a:1", { RAFTKV_ENDPOINTS: "", RAFTKV_ENDPOINT: "b:2" }),
      await warnings("health", { RAFTKV_ENDPOINTS: "", RAFTKV_CLIENT_DIR: "/c" }),
      await warnings("health", { RAFTKV_PORT: "1", RAFTKV_CERT_FILE: "f", RAFTKV_LOCK_KEY: "k", USER: "u" }),
      await warnings("cluster status", { RAFTKV_ENDPOINTS: "" }),
    ]).to.deep.equal(["", "", "", "", ""]);
  });

  it("accepts every command in the manual's code blocks", async () => {
    const docs = new URL("../../../../../docs/", import.meta.url);
    const pages = readdirSync(docs, { recursive: true, encoding: "utf8" }).filter((name) =>
      name.endsWith(".md"),
    );
    const blocks = pages.flatMap(
      (page) => readFileSync(new URL(page, docs), "utf8").match(/```sh\n.*?```/gs) ?? [],
    );
    const lines =
      blocks
        .join("\n")
        .replaceAll("\\\n", "")
        .match(/(?<=^ *(?:npx (?:--no-install )?)?raftkv )(?:"[^"]*"|'[^']*'|[^\n#|<>&;])+/gm) ?? [];
    expect(lines).to.have.length.above(50);
    for (const line of new Set(lines))
      expect(await read(line.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []), line).not.to.equal("refused");
  });
});
