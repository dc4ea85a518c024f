import dns from "node:dns";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, codeOf, failure, temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { namesIn } from "../../../dist/backup/location/location.js";
import { S3Location } from "../../../dist/backup/location/s3/s3.js";
import { codesOfEveryCall, everyCall, itIsALocation } from "./contract.js";
import { bucket, refusal, startMock } from "./mock-s3.js";
import type { Handler, Mock } from "./mock-s3.js";

const KEY = {
  AWS_ACCESS_KEY_ID: "the-id",
  AWS_SECRET_ACCESS_KEY: "the-secret\n",
  AWS_SESSION_TOKEN: "the-token",
};
const BYTES = Buffer.from("x");

describe("S3Location", () => {
  let s3: Mock;
  // This mock plays the services that hand out a role's credentials.
  let roles: Mock;
  beforeEach(async () => {
    [s3, roles] = [await startMock(), await startMock(refusal(404, "NoRole"))];
  });

  /** Every address that a location could use is on loopback. */
  function open(variables: Record<string, string> = KEY, query = "", idleMs?: number): S3Location {
    const loopback = {
      AWS_EC2_METADATA_SERVICE_ENDPOINT: roles.endpoint,
      AWS_ENDPOINT_URL_STS: roles.endpoint,
    };
    const url = `s3://backups/shop?endpoint=${s3.endpoint}${query}`;
    return closeWithTest(new S3Location(url, { ...loopback, ...variables }, idleMs));
  }

  itIsALocation(open);

  it("makes one request for each call, on one connection, even for a large object @long", async () => {
    const location = open({ ...KEY, AWS_REGION: "eu-west-1" });
    await codesOfEveryCall(location);
    s3.handle = (_, response) => response.end();
    await location.put("large", Buffer.alloc(65 * 2 ** 20));
    expect(s3.requests.map(({ method }) => method)).to.deep.equal(["GET", "GET", "POST", "PUT", "PUT"]);
    expect(s3.sockets.size).to.equal(1);
    for (const { headers } of s3.requests) {
      expect(headers.authorization).to.match(/Credential=the-id\/\d+\/eu-west-1\/s3\//);
      expect(headers["x-amz-security-token"]).to.equal("the-token");
    }
  });

  for (const [status, answer, code, remedy] of [
    [403, "AccessDenied", "BACKUP_DENIED", "s3:PutObject"],
    [403, "SignatureDoesNotMatch", "BACKUP_DENIED", "AWS_*"],
    [400, "ExpiredToken", "BACKUP_DENIED", "AWS_*"],
    [403, "RequestTimeTooSkewed", "BACKUP_DENIED", "clock"],
    [404, "NoSuchBucket", "BACKUP_MISSING", "create it"],
    [404, "", "BACKUP_UNAVAILABLE", "endpoint="],
    [403, "QuotaExceeded", "BACKUP_FULL", "make room"],
    [507, "XMinioStorageFull", "BACKUP_FULL", "make room"],
    [301, "PermanentRedirect", "BACKUP_UNAVAILABLE", "region="],
    [503, "SlowDown", "BACKUP_UNAVAILABLE", "503 SlowDown"],
    [429, "TooManyRequests", "BACKUP_UNAVAILABLE", "throttles"],
    [200, "InternalError", "BACKUP_UNAVAILABLE", "InternalError"],
    [403, "InvalidObjectState", "BACKUP_DENIED", "archived"],
    [403, "SecondLevelDomainForbidden", "BACKUP_DENIED", "addressing=host"],
  ] as const)
    it(`reports ${status} ${answer} as ${code}, without a retry or a secret`, async () => {
      s3.handle = refusal(status, answer, "<Message>the-id the-secret the-token</Message>");
      const location = open();
      expect(await codesOfEveryCall(location)).to.deep.equal(everyCall(code));
      expect(s3.requests).to.have.length(4);
      const { message } = await failure(location.put("a", BYTES));
      expect(message).to.include(remedy).and.include(location.url).and.not.include("the-");
    });

  const stalls: Record<string, Handler> = {
    "before its answer": () => undefined,
    "within its answer": (_, response) => response.writeHead(200, { "content-length": 9 }).write("half"),
    "within an error": (_, response) => response.writeHead(503, { "content-length": 9 }).write("half"),
  };
  for (const [when, stall] of Object.entries(stalls))
    it(`drops the connection to a server that stalls ${when} (B5)`, async () => {
      s3.handle = stall;
      expect(await codesOfEveryCall(open(KEY, "", 30))).to.deep.equal(everyCall("BACKUP_UNAVAILABLE"));
      await until("no connection is left", () => s3.sockets.size === 0);
    });

  it("waits for an answer that takes longer than the timeout but keeps coming", async () => {
    s3.handle = (_, response) => {
      let left = 30;
      const timer = setInterval(() => (left-- > 0 ? response.write("x") : response.end()), 50);
      response.on("close", () => clearInterval(timer));
    };
    expect(await open(KEY, "", 1000).get("a")).to.have.length(30);
  });

  it("reports a truncated response as BACKUP_UNAVAILABLE", async () => {
    s3.handle = (request, response) =>
      response.writeHead(200, { "content-length": 99 }).write("<DeleteResult>", () => request.socket.end());
    expect(await codesOfEveryCall(open())).to.deep.equal(everyCall("BACKUP_UNAVAILABLE"));
  });

  it("does not mistake a web page or an incomplete listing for an empty bucket (B10)", async () => {
    for (const page of [
      "<html>hi</html>",
      "<ListBucketResult><Name>backups</Name>",
      "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
    ]) {
      s3.handle = (_, response) => response.end(page);
      expect(await codeOf(namesIn(open(), ""))).to.equal("BACKUP_UNAVAILABLE");
    }
  });

  for (const [status, code] of [
    [400, "NotImplemented"],
    [501, ""],
    [405, ""],
  ] as const)
    it(`deletes objects one by one once a batch has got ${status} ${code}`, async () => {
      const objects = new Map(["a", "b", "c", "d"].map((name) => [`shop/${name}`, "x"]));
      const serve = bucket(objects);
      s3.handle = (request, ...rest) =>
        (request.method === "POST" ? refusal(status, code) : serve)(request, ...rest);
      const location = open();
      await location.remove(["a", "b"]);
      await location.remove(["c"]);
      expect([...objects.keys()]).to.deep.equal(["shop/d"]);
      expect(s3.requests.map(({ method }) => method)).to.deep.equal(["POST", "DELETE", "DELETE", "DELETE"]);
    });

  it("puts the bucket into the host name with addressing=host", async () => {
    // Not every resolver knows that the names below localhost are loopback.
    const { lookup } = dns;
    closeWithTest({ close: () => void Object.assign(dns, { lookup }) });
    Object.assign(dns, { lookup: (_: string, ...rest: [never, never]) => lookup("127.0.0.1", ...rest) });
    const host = `localhost:${new URL(s3.endpoint).port}`;
    await closeWithTest(new S3Location(`s3://backups/shop?endpoint=http://${host}&addressing=host`, KEY)).put(
      "a",
      BYTES,
    );
    expect(s3.requests.map(({ headers, url }) => `${headers.host}${url}`)).to.deep.equal([
      `backups.${host}/shop/a`,
    ]);
  });

  it("notices a key that a batch did not delete", async () => {
    s3.handle = (_, response) =>
      response.end("<DeleteResult><Error><Key>shop/b</Key><Code>AccessDenied</Code></Error></DeleteResult>");
    expect(await codeOf(open().remove(["a", "b"]))).to.equal("BACKUP_DENIED");
  });

  it("ends its calls when it is closed, even those that have sent nothing yet", async () => {
    s3.handle = () => undefined;
    const location = open();
    const sent = failure(location.get("a"));
    await until("the request has arrived", () => s3.requests.length === 1);
    const unsent = failure(location.put("a", BYTES));
    location.close();
    for (const { message } of await Promise.all([sent, unsent])) expect(message).to.include("was closed");
    await until("no connection is left", () => s3.sockets.size === 0);
  });

  describe("with credentials=role", () => {
    const ROLE = "&credentials=role";
    const json = (Expiration = "2999-01-01T00:00:00Z"): string =>
      JSON.stringify(
        { AccessKeyId: "role-id", SecretAccessKey: "role-secret", Token: "a/b+=", Expiration },
        null,
        1,
      );

    function tokenFile(): string {
      const folder = temporaryDirectory();
      closeWithTest({ close: () => rmSync(folder, { recursive: true, force: true }) });
      writeFileSync(join(folder, "token"), "pod-token\n");
      return join(folder, "token");
    }

    /** Checks that all calls use the role's credentials, which took `asked` requests to fetch. */
    async function expectRole(variables: Record<string, string>, asked: number): Promise<void> {
      expect(await codesOfEveryCall(open({ ...KEY, ...variables }, ROLE))).to.deep.equal(
        everyCall("no error"),
      );
      expect(roles.requests).to.have.length(asked);
      expect(s3.requests[0]?.headers.authorization).to.include("Credential=role-id/");
      expect(s3.requests[0]?.headers["x-amz-security-token"]).to.equal("a/b+=");
    }

    it("fetches no role's credentials if the URL lacks that parameter", async () => {
      expect(await codesOfEveryCall(open({}))).to.deep.equal(everyCall("BACKUP_DENIED"));
      expect([...roles.requests, ...s3.requests]).to.deep.equal([]);
    });

    it("gets credentials from the EC2 instance metadata", async () => {
      const answers: Record<string, string> = {
        "PUT /latest/api/token -": "session",
        "GET /latest/meta-data/iam/security-credentials/ session": "shop\n",
        "GET /latest/meta-data/iam/security-credentials/shop session": json(),
      };
      roles.handle = ({ headers, method, url }, response) =>
        response.end(answers[`${method} ${url} ${String(headers["x-aws-ec2-metadata-token"] ?? "-")}`]);
      await expectRole({}, 3);
    });

    it("gets credentials from a container's endpoint", async () => {
      roles.handle = ({ headers }, response) =>
        response.end(headers.authorization === "pod-token" ? json() : "");
      const AWS_CONTAINER_CREDENTIALS_FULL_URI = `${roles.endpoint}/v1/credentials`;
      await expectRole(
        { AWS_CONTAINER_CREDENTIALS_FULL_URI, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: tokenFile() },
        1,
      );
    });

    it("gets credentials for a service account's web identity token", async () => {
      const answer = `<Credentials><SessionToken>a/b+=</SessionToken><SecretAccessKey>s</SecretAccessKey>
        <Expiration>2999-01-01T00:00:00Z</Expiration><AccessKeyId>role-id</AccessKeyId></Credentials>`;
      roles.handle = (_, response, body) =>
        response.end(/RoleArn=arn%3Ashop&.*WebIdentityToken=pod-token$/.test(body) ? answer : "");
      await expectRole({ AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile(), AWS_ROLE_ARN: "arn:shop" }, 1);
    });

    it("fetches new credentials when the old ones expire or are refused", async () => {
      const location = open({ AWS_CONTAINER_CREDENTIALS_FULL_URI: roles.endpoint }, ROLE);
      roles.handle = (_, response) => response.end(json("2001-01-01T00:00:00Z"));
      await namesIn(location, "");
      roles.handle = (_, response) => response.end(json());
      s3.handle = refusal(400, "ExpiredToken");
      await failure(namesIn(location, ""));
      s3.handle = bucket();
      await codesOfEveryCall(location);
      expect(roles.requests).to.have.length(3);
    });

    for (const [how, fail] of [
      ["fails", refusal(500, "")],
      ["is silent", () => undefined],
    ] as const)
      it(`keeps using valid credentials while the service that renews them ${how}`, async () => {
        const location = open({ AWS_CONTAINER_CREDENTIALS_FULL_URI: roles.endpoint }, ROLE, 1_500);
        roles.handle = (_, response) => response.end(json(new Date(Date.now() + 180_000).toISOString()));
        await location.get("a");
        roles.handle = fail;
        expect(await codesOfEveryCall(location)).to.deep.equal(everyCall("no error"));
        expect(roles.requests).to.have.length(2);
      });

    it("takes a timeout of the credentials service for an outage, not for a denial", async () => {
      roles.handle = refusal(408, "");
      const location = open({ AWS_CONTAINER_CREDENTIALS_FULL_URI: roles.endpoint }, ROLE);
      expect(await codeOf(namesIn(location, ""))).to.equal("BACKUP_UNAVAILABLE");
    });

    it("reports missing credentials without quoting the service's response", async () => {
      expect(await codeOf(namesIn(open({}, ROLE), ""))).to.equal("BACKUP_DENIED");
      roles.handle = (_, response) => response.end('{"SecretAccessKey": "role-secret"');
      const { message } = await failure(
        namesIn(open({ AWS_CONTAINER_CREDENTIALS_FULL_URI: roles.endpoint }, ROLE), ""),
      );
      expect(message).to.include("credentials=role").and.not.include("role-secret");
    });
  });
});
