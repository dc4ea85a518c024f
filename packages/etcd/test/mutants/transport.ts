import type { Mutant } from "@raftkv/kit";

type Row = readonly [says: string, file: string, original: string, replacement: string];

function mutants(rule: string, test: string, rows: readonly Row[]): Mutant[] {
  const tests = [`transport/${test}`];
  return rows.map(([says, file, original, replacement]) => ({
    rule,
    says,
    file,
    original,
    replacement,
    tests,
  }));
}

export const TRANSPORT_MUTANTS: readonly Mutant[] = [
  ...mutants("E5", "limits", [
    [
      "frames without a request are not counted",
      "http2/control-budget.ts",
      "this.#left -= frames;",
      "void frames;",
    ],
    [
      "a connection may have any number of streams",
      "http2/streams.ts",
      "this.#openById.size >= this.#options.streamsMax",
      "false",
    ],
    [
      "headers may unfold to any size",
      "http2/header-decoder.ts",
      "this.listBytes > this.#listBytesMax",
      "false",
    ],
    [
      "more is sent than the connection's window allows",
      "http2/sender.ts",
      "this.#connectionWindow -= length;",
      "",
    ],
    [
      "requests are handed over while replies lie unread",
      "calls/served-connection.ts",
      "backlogBytes < CROWDED_BACKLOG_BYTES",
      "true",
    ],
  ]),
  ...mutants("E5", "distance", [
    ["any number of connections get wide windows", "grpc/wide-window.ts", "this.#permits.free -= 1;", ""],
    ["the windows stay wide while requests pile up", "grpc/wide-window.ts", "this.#streams.resize();", ""],
    [
      "a stream gets no more window after the narrowing",
      "http2/streams.ts",
      "stream.receiveWindow += bytes - this.#windowBytes;",
      "void stream;",
    ],
  ]),
  ...mutants("E6", "door", [
    [
      "gRPC serves a client without a certificate",
      "grpc/grpc-connection.ts",
      "if (refusal !== null) return this.#refuse(stream, refusal);",
      "void refusal;",
    ],
  ]),
  ...mutants("E6", "gateway", [
    [
      "the gateway serves web pages",
      "gateway/gateway-request.ts",
      "request.headers.origin !== undefined",
      "false",
    ],
  ]),
];
