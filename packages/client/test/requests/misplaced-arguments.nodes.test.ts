import { connect, increment } from "@raftkv/client";
import type { RaftKvError } from "@raftkv/client";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

const refusalOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "not refused",
    ({ code, message }: RaftKvError) => `${code} ${message}`,
  );

describe("an argument in the wrong place", () => {
  it("is refused by increment(), which would otherwise ignore a TTL in a third argument", async () => {
    const third = [{ ttlSeconds: 60 }] as unknown as [];
    expect(() => increment("calls", 1, ...third)).to.throw("increment(key, { by: 1, ttlSeconds: 60 })");
    const client = await (await startCluster({ nodes: 1 })).connect();
    const refusal = await refusalOf(client.increment("calls", 1, ...third));
    const stored = await client.get("calls");

    expect(refusal).to.match(/^INVALID_ARGUMENT increment\(\) takes two arguments/);
    expect(stored).to.equal(null);
  });

  it("is not quoted in the error of connect() if it is a password in an endpoint", async () => {
    expect(await refusalOf(connect({ endpoints: "http://ann:se,cret@127.0.0.1:1" })))
      .to.match(/^INVALID_ARGUMENT .*user and password/)
      .and.not.to.match(/ann|cret/);
  });
});
