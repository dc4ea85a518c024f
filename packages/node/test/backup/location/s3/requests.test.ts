// These tests look at the requests that an `S3Location` sends. Each has a fixed key and a server on loopback.
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { closeWithTest, codeOf, failure } from "@raftkv/kit";
import { expect } from "chai";
import { namesIn } from "../../../../dist/backup/location/location.js";
import type { Listing } from "../../../../dist/backup/location/location.js";
import { S3Location } from "../../../../dist/backup/location/s3/s3.js";
import { bucket, refusal, startMock } from "../mock-s3.js";

const KEY = { AWS_ACCESS_KEY_ID: "the-id", AWS_SECRET_ACCESS_KEY: "the-secret" };
const PAGE_NAMES = 1_000;

/** The location is the top of a bucket that holds objects with these names. */
async function setUp({ names = [] as string[], variables = {} } = {}) {
  const s3 = await startMock(bucket(new Map(names.map((name) => [name, "x"]))));
  const url = `s3://backups?endpoint=${s3.endpoint}`;
  const location = closeWithTest(new S3Location(url, { ...KEY, ...variables }));
  async function list(listing: Listing): Promise<string[]> {
    const found: string[] = [];
    for await (const page of location.pages("", listing)) found.push(...page.map(({ name }) => name));
    return found;
  }
  return { list, location, s3 };
}

describe("S3Location", () => {
  // The first request would otherwise spend most of its time on loading the library.
  before(() => import("minio"));

  it("finds objects at the top of a bucket, even one that sorts first of all", async () => {
    const { list, location } = await setUp({ names: ["!", "a"] });
    expect(await location.get("a")).to.deep.equal(Buffer.from("x"));
    expect(await list({})).to.deep.equal(["!", "a"]);
  });

  it("lists no page after the one that reaches the end of the range (B16)", async () => {
    const names = Array.from({ length: PAGE_NAMES + 1 }, (_, at) => String(at).padStart(4, "0"));
    const { list, s3 } = await setUp({ names });
    expect(await list({ before: "0999" })).to.deep.equal(names.slice(0, 999));
    expect(s3.requests).to.have.length(1);
    expect(await list({ before: "2000" })).to.deep.equal(names);
  });

  for (const { fault, token, requests } of [
    { fault: "gives no token for the next page", token: "", requests: 1 },
    { fault: "repeats its token", token: "same", requests: 2 },
  ])
    it(`gives up at once on a server that ${fault}`, async () => {
      const { location, s3 } = await setUp();
      const next = `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
      s3.handle = (_, response) => {
        // Any further request gets an empty last page, which would make the listing seem complete.
        const isExpected = s3.requests.length <= requests;
        response.end(`<ListBucketResult>${isExpected ? next : ""}</ListBucketResult>`);
      };
      expect(await codeOf(namesIn(location, ""))).to.equal("BACKUP_UNAVAILABLE");
      expect(s3.requests).to.have.length(requests);
    });

  it("deletes a batch with one request", async () => {
    const { location, s3 } = await setUp();
    await location.remove(["a", "b"]);
    expect(s3.requests.map(({ method }) => method)).to.deep.equal(["POST"]);
  });

  it("signs for the region in AWS_REGION, or else in AWS_DEFAULT_REGION", async () => {
    for (const { variables, region } of [
      { variables: { AWS_REGION: "first", AWS_DEFAULT_REGION: "second" }, region: "first" },
      { variables: { AWS_DEFAULT_REGION: "second" }, region: "second" },
    ]) {
      const { location, s3 } = await setUp({ variables });
      await location.get("a");
      expect(s3.requests[0]?.headers.authorization).to.include(`/${region}/s3/`);
    }
  });

  it("refuses a malformed region", async () => {
    const { message } = await failure(setUp({ variables: { AWS_REGION: "eu west" } }));
    expect(message).to.include("AWS_REGION");
  });

  it("reports the server's own error code for a timeout", async () => {
    const { location, s3 } = await setUp();
    s3.handle = refusal(408, "RequestTimeout");
    expect((await failure(location.get("a"))).message).to.include("408 RequestTimeout");
  });

  it("speaks TLS to an https endpoint", async () => {
    const tlsHandshake = 0x16;
    const firstBytes: number[] = [];
    const server = createServer((socket) =>
      socket.once("data", (data: Buffer) => {
        firstBytes.push(data.readUInt8(0));
        socket.destroy();
      }),
    );
    await once(closeWithTest(server).listen(0, "127.0.0.1"), "listening");
    const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    await failure(closeWithTest(new S3Location(`s3://backups?endpoint=${endpoint}`, KEY)).get("a"));
    expect(firstBytes).to.deep.equal([tlsHandshake]);
  });
});
