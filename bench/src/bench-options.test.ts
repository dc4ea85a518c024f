import { expect } from "chai";
import { UsageError, readOptions } from "@raftkv/kit";
import { OPTIONS, QUICK } from "./bench-options.js";
import { withQuick } from "./command.js";

const parseBenchOptions = (args: readonly string[]) => readOptions(OPTIONS, withQuick(QUICK, args)).values;

describe("Options of the benchmark", () => {
  it("name workloads by their beginnings, in the order of the registry", () => {
    const options = parseBenchOptions(["--workloads", "range,put-64,serializable"]);
    expect(options.workloads.map(({ name }) => name)).to.deep.equal([
      "put-64",
      "serializable-get-1",
      "serializable-get-64",
      "serializable-get-256",
      "range",
    ]);
  });

  it("are small with --quick, but for those that are given", () => {
    const options = parseBenchOptions(["--quick", "--rounds", "5"]);
    expect([options.rounds, options.seconds, options.keys]).to.deep.equal([5, 1, 5_000]);
  });

  it("give each side its connections, or all the same", () => {
    const of = (list: string): unknown => parseBenchOptions(["--connections", list]).connections;
    expect(parseBenchOptions([]).connections).to.deep.equal({ raftkv: 2, etcd: 2, grpc: 2, before: 2 });
    expect(of("4")).to.deep.equal({ raftkv: 4, etcd: 4, grpc: 4, before: 4 });
    expect(of("16,etcd=8")).to.deep.equal({ raftkv: 16, etcd: 8, grpc: 16, before: 16 });
    expect(of("etcd=8,16")).to.deep.equal(of("16,etcd=8"));
    for (const list of ["0", "zookeeper=2", "etcd=", "etcd=x", "etcd=1=2"])
      expect(() => of(list), list).to.throw(UsageError);
  });

  it("are refused with what is allowed", () => {
    for (const args of [["--workloads", "putt"], ["--peers", "zookeeper"], ["--rounds", "0"], ["--fast"]]) {
      expect(() => parseBenchOptions(args), args.join(" ")).to.throw(UsageError);
    }
  });
});
