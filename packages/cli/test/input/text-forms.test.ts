import { readFileSync } from "node:fs";
import { expect } from "chai";
import { ConfigurationError } from "@raftkv/node";
import { RaftKvError } from "@raftkv/client";
import { parseSignal, whyNoAnswer } from "@raftkv/launcher";
import { CliError, EXIT, EXIT_MEANINGS, counted, formatDuration, reportOf } from "@raftkv/base/command";
import { parseDuration } from "../../dist/input/duration.js";
import { parseEndpoints } from "../../dist/connect/endpoints.js";
import { exampleText } from "../../dist/output/example-text.js";
import { bytesFields } from "../../dist/output/output.js";
import { parseTxnText } from "../../dist/txn/text-form.js";

describe("durations", () => {
  const cases = {
    "1ms": 1,
    "500ms": 500,
    "5s": 5_000,
    "1.5s": 1_500,
    "1m": 60_000,
    "1.5m": 90_000,
    "2h": 7_200_000,
  };
  for (const [text, ms] of Object.entries(cases)) {
    it(`${text} is ${ms} ms`, () => {
      expect(parseDuration("--timeout", text)).to.equal(ms);
      expect(parseDuration("--timeout", formatDuration(ms))).to.equal(ms);
    });
  }

  for (const text of ["", "5", "s", "-5s", "0s", "0.1ms", "1e3s", "5S", "25d", "600h", "Infinity", "5s5s"]) {
    it(`"${text}" is refused, naming the option and an example`, () => {
      expect(() => parseDuration("--timeout", text)).to.throw(CliError, /--timeout is ".*500ms/);
    });
  }
});

describe("endpoints", () => {
  it("parseEndpoints splits at commas, allows spaces and schemes, and drops duplicates", () => {
    const found = parseEndpoints("--endpoints", "127.0.0.1:1, [::1]:2,http://localhost:3/,127.0.0.1:1");
    expect(found.map(({ address }) => address)).to.deep.equal(["127.0.0.1:1", "[::1]:2", "localhost:3"]);
  });

  for (const text of ["a:1,b:2,", "a:1,,b:2", "HTTPS://A:1/ Https://b:2", '"a:1, b:2"\r\n']) {
    it(`${JSON.stringify(text)} are two nodes`, () => {
      expect(parseEndpoints("RAFTKV_ENDPOINTS", text).map(({ address }) => address)).to.deep.equal([
        "a:1",
        "b:2",
      ]);
    });
  }

  it("whyNoAnswer gives each address's reason when all addresses of a host fail", async () => {
    const error = Object.assign(new AggregateError([new Error("one"), new Error("two")]), {
      code: "ENETUNREACH",
    });
    expect(await whyNoAnswer(error, null)).to.equal("one, two");
  });

  for (const text of [
    "",
    ",",
    "a",
    "a:0",
    "a:65536",
    "a:1,b",
    "http://a:1/v1",
    "u@a:1",
    "a/b:1",
    "300.1.1.1:1",
    "::1:7",
  ]) {
    it(`"${text}" is refused with exit code 2`, () => {
      expect(() => parseEndpoints("RAFTKV_ENDPOINTS", text))
        .to.throw(CliError, /RAFTKV_ENDPOINTS/)
        .with.property("exitCode", 2);
    });
  }
});

describe("parseSignal", () => {
  it("accepts a name, with or without SIG, or a number", () => {
    expect(["SIGKILL", "KILL", "kill", "9", " term "].map(parseSignal)).to.deep.equal([
      "SIGKILL",
      "SIGKILL",
      "SIGKILL",
      "SIGKILL",
      "SIGTERM",
    ]);
    expect(() => parseSignal("SIGNOPE")).to.throw(CliError, /SIGNOPE.*SIGKILL/);
    expect(() => parseSignal("")).to.throw(CliError);
  });
});

describe("exit codes", () => {
  it("reportOf maps client and configuration errors to their exit codes", () => {
    const codes = {
      OUTCOME_UNKNOWN: EXIT.outcomeUnknown,
      UNAVAILABLE: EXIT.unavailable,
      TIMEOUT: EXIT.unavailable,
    } as const;
    for (const [code, exitCode] of Object.entries(codes)) {
      expect(reportOf(new RaftKvError(code as keyof typeof codes, "x")).exitCode, code).to.equal(exitCode);
    }
    expect(reportOf(new RaftKvError("TOO_LARGE", "x")).exitCode).to.equal(EXIT.refused);
    expect(reportOf(new ConfigurationError("--x", "y", "z")).exitCode).to.equal(EXIT.usage);
  });

  it("reportOf maps an unexpected error to 70, and includes its stack trace", () => {
    const report = reportOf(new TypeError("oops"));
    expect(report.exitCode).to.equal(EXIT.brokenInvariant);
    expect(report.message).to.contain("text-forms.test");
    expect(reportOf("a string").exitCode).to.equal(EXIT.brokenInvariant);
  });

  it("docs/reference/errors.md lists the same codes and meanings as EXIT_MEANINGS", () => {
    const docs = readFileSync(new URL("../../../../docs/reference/errors.md", import.meta.url), "utf8");
    const table = [...docs.matchAll(/^\| (\d+) \| (.+?) \|$/gm)].map(([, code, meaning]) => [code, meaning]);
    expect(table).to.deep.equal(Object.entries(EXIT_MEANINGS));
  });
});

describe("bytes in JSON", () => {
  it("are text where they are UTF-8, and base64 where they are not", () => {
    expect(bytesFields("key", Buffer.from("ä"))).to.deep.equal({ key: "ä", keyBase64: null });
    expect(bytesFields("key", Buffer.from([0xff, 0x00]))).to.deep.equal({ key: null, keyBase64: "/wA=" });
    expect(bytesFields("value", Buffer.from("\ufeffx"))).to.deep.equal({
      value: "\ufeffx",
      valueBase64: null,
    });
  });
});

describe("transactions as text", () => {
  const refused = {
    "del k --prefix=false": "line 2: --prefix=false is not allowed here: del KEY",
    "put k v --prev-kv=false": "line 2: --prev-kv=false is not allowed here: put KEY VALUE",
    "constructor k": "line 2: constructor is not an operation",
    "put k 'a b": "line 2: a quote is not closed",
  };
  for (const [line, says] of Object.entries(refused)) {
    it(`${line} is refused, naming the line`, () => {
      expect(() => parseTxnText(`\n${line}`)).to.throw(CliError, says);
    });
  }
});

describe("counted", () => {
  it("uses the plural for every count except 1", () => {
    expect([0, 1, 2].map((count) => counted(count, "key"))).to.deep.equal(["0 keys", "1 key", "2 keys"]);
  });
});

describe("exampleText", () => {
  const examples = [
    { command: "raftkv kv get k", about: "its value" },
    { command: "raftkv kv get k --json", about: "more" },
  ];

  it("puts each description beside its command if the width allows", () => {
    expect(exampleText(examples, 35)).to.equal(
      "  raftkv kv get k         its value\n  raftkv kv get k --json  more",
    );
  });

  it("puts each description below its command otherwise, and does not wrap the command", () => {
    expect(exampleText(examples, 34)).to.equal(
      "  raftkv kv get k\n      its value\n  raftkv kv get k --json\n      more",
    );
  });
});
