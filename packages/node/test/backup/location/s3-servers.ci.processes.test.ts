import { closeWithTest, codeOf } from "@raftkv/kit";
import { NO_S3_SERVER, S3_PROGRAMS, installedS3Programs, startS3Server } from "@raftkv/kit/harness/s3-server";
import type { S3Server } from "@raftkv/kit/harness/s3-server";
import { expect } from "chai";
import { namesIn } from "../../../dist/backup/location/location.js";
import { openLocation } from "../../../dist/backup/location/open-location.js";
import { codesOfEveryCall, everyCall, itIsALocation } from "./contract.js";

for (const program of S3_PROGRAMS)
  describe(`a backup's bucket in ${program}`, () => {
    let server: S3Server;
    let opened = 0;
    before(async function () {
      if (!installedS3Programs().includes(program)) {
        console.log(`      skipped: ${program} is not installed (${NO_S3_SERVER})`);
        this.skip();
      }
      server = await startS3Server(program);
    });

    const open = (url = server.url, env = server.env) =>
      closeWithTest(openLocation(url.replace("?", `/run=${(opened += 1)}?`), env));

    itIsALocation(open);

    it("refuses a wrong secret", async () => {
      const location = open(server.url, { ...server.env, AWS_SECRET_ACCESS_KEY: "wrong" });
      expect(await codesOfEveryCall(location)).to.deep.equal(everyCall("BACKUP_DENIED"));
    });

    it("does not take a missing bucket for an empty one (B10)", async () => {
      expect(await codeOf(namesIn(open(server.url.replace("backups", "other")), ""))).to.equal(
        "BACKUP_MISSING",
      );
    });

    it("is unavailable while the server is down, and has its objects afterwards", async () => {
      const location = open();
      await location.put("a/kept", Buffer.from("kept"));
      await server.stop();
      expect(await codesOfEveryCall(location)).to.deep.equal(everyCall("BACKUP_UNAVAILABLE"));
      await server.start();
      expect((await location.get("a/kept"))?.toString()).to.equal("kept");
    });
  });
