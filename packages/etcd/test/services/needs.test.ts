import { expect } from "chai";
import * as etcd from "@raftkv/etcd";
import { NEEDS } from "@raftkv/node";

function pathsOf(service: unknown): string[] {
  if (typeof service !== "object" || service === null) return [];
  return Object.values(service).flatMap((method: unknown) =>
    typeof method === "object" && method !== null && "path" in method ? [String(method.path)] : [],
  );
}

describe("the table of what operations need (A1)", () => {
  it("has every method of etcd's API, and no other", () => {
    expect(Object.keys(NEEDS.etcd)).to.have.members(Object.values(etcd).flatMap(pathsOf));
  });
});
