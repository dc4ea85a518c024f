// `pageOf` parses one page of a bucket's listing, and `successOf` finds an error in the body of a response.
import { Readable } from "node:stream";
import { failure } from "@raftkv/kit";
import { expect } from "chai";
import { pageOf, successOf } from "../../../../dist/backup/location/s3/answers.js";

const listingOf = (xml: string): string => `<ListBucketResult>${xml}</ListBucketResult>`;

describe("pageOf", () => {
  it("gives an object its size, and a folder none", () => {
    const object = "<Contents><Key>shop/a</Key><Size>0</Size></Contents>";
    const folder = "<CommonPrefixes><Prefix>shop/b/</Prefix></CommonPrefixes>";
    expect(pageOf(listingOf(object + folder), "shop/").items).to.deep.equal([
      { name: "a", bytes: 0 },
      { name: "b", bytes: null },
    ]);
  });

  it("decodes named and numbered entities in the token of the next page", () => {
    const token = "<NextContinuationToken>&amp;&#43;&#x3D;</NextContinuationToken>";
    expect(pageOf(listingOf(`<IsTruncated>true</IsTruncated>${token}`), "").next).to.equal("&+=");
  });
});

describe("successOf", () => {
  it("invents no message for an error that has none", async () => {
    const body = Buffer.from('<?xml version="1.0"?><Error><Code>InternalError</Code></Error>');
    const error = await failure(successOf(Readable.from([body])));
    expect(error).to.include({ code: "InternalError", message: "" });
  });
});
