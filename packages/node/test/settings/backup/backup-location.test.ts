import { expect } from "chai";
import { locationOf } from "../../../dist/settings/backup/backup-location.js";

const read = (text: string): string => locationOf({ setting: "--backup-to", text }, { cwd: "/srv" });

describe("locationOf, which parses --backup-to", () => {
  const FULL = "s3://shop/a/b?region=eu-west-1&endpoint=https://s3.test&credentials=role";
  for (const [text, meant] of [
    ["s3://shop/", "s3://shop"],
    ["S3://shop//a/b/ \r", "s3://shop/a/b"],
    [`"${FULL}"`, FULL],
    ["'s3://shop/a/b/?credentials=role&endpoint=HTTPS%3A%2F%2FS3.test:443/&region=eu-west-1&'", FULL],
    ["s3://shop?endpoint=http://[::1]:9000", "s3://shop?endpoint=http://[::1]:9000"],
    ["file:///mnt/backup/", "/mnt/backup"],
    ["backup/", "/srv/backup"],
  ] as const)
    it(`reads ${JSON.stringify(text)} as ${meant}`, () => {
      expect([read(text), read(meant)]).to.deep.equal([meant, meant]);
    });

  // Each row has a text and a part of its error message. "hush" stands for a secret.
  for (const [text, hint] of [
    ["s3://id:hush/hush@shop/a", "AWS_SECRET_ACCESS_KEY"],
    ["s3://shop?endpoint=https://id:hush@s3.test", "AWS_SECRET_ACCESS_KEY"],
    ["s3://shop?endpoint=https://id:hush%40s3.test", "https://HOST"],
    ["s3://shop?secret=hush", "no parameters but"],
    ["s3://shop?credentials=hush", "credentials=role"],
    ["s3://shop?region=a&region=b", "each once"],
    ["s3://shop?region=a?endpoint=http://s3.test", "joined by &"],
    ["s3://shop?endpoint=s3.test:9000", "https://HOST"],
    ["s3://shop?endpoint=https://s3.test/shop", "no path"],
    ["s3://s3.test:9000/shop", "?endpoint="],
    ["s3://Shop", "lowercase"],
    ["s3://shop/${NAME}", "PREFIX has only"],
    ["s3://shop/../a", "PREFIX has only"],
    ["s3:/shop", "s3://BUCKET/PREFIX"],
    ['"s3://id:hush@shop', "nothing before"],
    ["https://id:hush@s3.test/shop", "?endpoint=https://HOST"],
    ["gs://shop", "s3://BUCKET/PREFIX"],
    ["file://backup", "a directory"],
    ["", "a directory"],
  ] as const)
    it(`refuses ${JSON.stringify(text)}, and echoes no secret`, () => {
      expect(() => read(text))
        .to.throw(hint)
        .with.property("message")
        .that.does.not.include("hush");
    });
});
