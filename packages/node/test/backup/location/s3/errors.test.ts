import { expect } from "chai";
import { s3Error } from "../../../../dist/backup/location/s3/errors.js";

// `s3Error` turns a failed S3 request into a backup error. It takes the start of the message, the HTTP status, the
// details of the failure, and the secrets to blank out.
describe("s3Error", () => {
  it("finds the cause in the status or in either spelling of the code", () => {
    for (const [status, answer, code] of [
      [404, { code: "NoSuchBucket" }, "BACKUP_MISSING"],
      [403, { code: "QuotaExceeded" }, "BACKUP_FULL"],
      [403, {}, "BACKUP_DENIED"],
      [200, { Code: "AccessDenied" }, "BACKUP_DENIED"],
      [0, {}, "BACKUP_UNAVAILABLE"],
    ] as const)
      expect(s3Error("cannot list", status, answer, []).code).to.equal(code);
  });

  it("quotes what the server said on one line, without secrets or a status of success", () => {
    const message = (status: number, answer: object) =>
      s3Error("cannot list", status, answer, ["", "sesame"]).message;
    expect(message(200, { Message: "bad\nsesame" })).to.include("(bad …)");
    expect(message(301, { region: "north" })).to.include("(301, region north)");
    expect(message(301, { amzBucketRegion: "south", region: "north" })).to.include("(301, region south)");
  });
});
