import { expect } from "chai";
import * as etcd from "@raftkv/etcd";
import type { Method } from "@raftkv/etcd";
import { NEEDS } from "@raftkv/node";
import { Served, bytes, failureOf } from "../support/served.js";

const { Auth, KV, Lease, Watch } = etcd;
const KEY = bytes("other/k");
const LEASE = 77;

function isMethod(value: unknown): value is Method {
  return typeof value === "object" && value !== null && "path" in value;
}

const METHODS = Object.values(etcd).flatMap((service) => Object.values(service as object).filter(isMethod));

/** Returns a request for any method. Encoding keeps only the method's own fields, which refer to `KEY` or its lease. */
function requestFor({ path }: Method): object {
  const name = path.includes(".Auth/") ? "root" : bytes("other");
  const leader = { name, key: KEY, rev: 1, lease: LEASE };
  const aboutKey = { key: KEY, ID: LEASE, keys: true, leader, failure: [{ request_range: { key: KEY } }] };
  return { ...aboutKey, name, role: "root", lease: path.startsWith("/v3") ? LEASE : 0 };
}

describe("every method of etcd's API while authentication is on (A1)", () => {
  const served = new Served(1);
  let token = "";

  const failureAs = (metadata: Record<string, string>, method: Method): Promise<string> => {
    const stream = served.client.open(method, { metadata });
    stream.send(requestFor(method));
    if (method.kind !== "duplex") stream.end();
    return failureOf(stream.next());
  };
  /** A watch is refused by a message within its stream, which auth.ci.nodes.test.ts covers. */
  const apart: readonly unknown[] = [Watch.Watch];
  const guarded = METHODS.filter(
    (method) => NEEDS.etcd[method.path] !== "anybody" && !apart.includes(method),
  );

  before(async () => {
    const { client } = served;
    await client.call(Lease.LeaseGrant, { ID: LEASE, TTL: 600 });
    await client.call(KV.Put, { key: KEY, lease: LEASE });
    for (const name of ["root", "none"]) await client.call(Auth.UserAdd, { name, password: "secret" });
    await client.call(Auth.UserGrantRole, { user: "root", role: "root" });
    await client.call(Auth.AuthEnable, {});
    ({ token } = await client.call(Auth.Authenticate, { name: "none", password: "secret" }));
  });

  it("is listed in NEEDS, the table of the rights that each operation requires", () => {
    expect(Object.keys(NEEDS.etcd)).to.have.members(METHODS.map(({ path }) => path));
  });

  it("is refused without a login, unless it is for anybody", async () => {
    for (const method of guarded)
      expect(await failureAs({}, method), method.path).to.contain("user name is empty");
  });

  it("is refused to a user without permissions, unless a login is enough", async () => {
    for (const method of guarded.filter(({ path }) => NEEDS.etcd[path] !== "login"))
      expect(await failureAs({ token }, method), method.path).to.contain("permission denied");
  });
});
