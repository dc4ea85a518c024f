// These functions only read variables and build names. They make no request.
import { expect } from "chai";
import { amazonHost, keyCredentials } from "../../../../dist/backup/location/s3/credentials.js";

describe("keyCredentials", () => {
  it("refuses a key that lacks its id or its secret", () => {
    for (const variables of [{ AWS_ACCESS_KEY_ID: "id" }, { AWS_SECRET_ACCESS_KEY: "secret" }])
      expect(() => keyCredentials(variables, "s3://backups")).to.throw("needs credentials");
  });
});

describe("amazonHost", () => {
  it("knows that the regions in China have a domain of their own", () => {
    expect(amazonHost("s3", "eu-west-1")).to.equal("s3.eu-west-1.amazonaws.com");
    expect(amazonHost("s3", "cn-north-1")).to.equal("s3.cn-north-1.amazonaws.com.cn");
  });
});
