import { expect } from "chai";
import {
  Compare,
  LeaseGrantRequest,
  Member,
  PutRequest,
  RangeResponse,
  KeyValue,
  TxnRequest,
  WatchCreateRequest,
  WireError,
  decode,
  encode,
} from "@raftkv/etcd";

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");

describe("protobuf", () => {
  it("writes fields in order and leaves out those that are zero", () => {
    const put = { key: Buffer.from("a"), value: Buffer.alloc(0), lease: 150, prev_kv: true };
    expect(encode(PutRequest, put)).to.deep.equal(hex("0a 01 61 18 9601 20 01"));
  });

  it("keeps ids exact over all 64 bits, as numbers where they are safe", () => {
    const ids = [
      1,
      -1,
      2 ** 28,
      2 ** 32,
      2 ** 35,
      2 ** 53 - 1,
      1 - 2 ** 53,
      2n ** 53n,
      2n ** 63n - 1n,
      -(2n ** 63n),
    ];
    for (const ID of ids)
      expect(decode(LeaseGrantRequest, encode(LeaseGrantRequest, { ID })).ID).to.equal(ID);
    expect(encode(LeaseGrantRequest, { TTL: -2 })).to.deep.equal(hex("08 feffffffffffffffff01"));
    expect(decode(Member, hex("08 ffffffffffffffffff01")).ID).to.equal(2n ** 64n - 1n);
  });

  it("writes a member of a oneof also when it is zero, and keeps the last of two", () => {
    expect(encode(Compare, { version: 0 })).to.deep.equal(hex("20 00"));
    expect(decode(Compare, hex("20 05 30 00"))).to.include({ version: null, mod_revision: 0, value: null });
  });

  it("reads lists of numbers packed and one by one", () => {
    expect(decode(WatchCreateRequest, hex("2a 02 0001 28 01")).filters).to.deep.equal([0, 1, 1]);
  });

  it("skips unknown fields of every wire type", () => {
    const unknown = "78 ff01 79 0102030405060708 7a 02 0102 7b 7801 7c 7d 01020304";
    expect(decode(PutRequest, hex(`${unknown} 18 07`)).lease).to.equal(7);
  });

  it("takes a nested message that is already encoded, and grows for a large one", () => {
    const kv = { key: Buffer.from("k"), value: Buffer.alloc(700_000, 7), version: 3 };
    const { kvs } = decode(RangeResponse, encode(RangeResponse, { kvs: [kv, encode(KeyValue, kv)] }));
    expect(kvs.map(({ value, version }) => value.equals(kv.value) && version)).to.deep.equal([3, 3]);
  });

  it("refuses truncated input and wrong wire types", () => {
    for (const bad of ["0a 05 61", "18 80", "08 01", "00", "7f", "79 01", "18 ffffffffffffffffffff01"])
      expect(() => decode(PutRequest, hex(bad)), bad).to.throw(WireError);
  });

  it("refuses a message that is too deep or has too many parts", () => {
    const deep = encode(TxnRequest, { success: [{ request_txn: { success: [{ request_txn: {} }] } }] });
    expect(decode(TxnRequest, deep, { depth: 5, parts: 4 }).success).to.have.length(1);
    expect(() => decode(TxnRequest, deep, { depth: 4, parts: 4 })).to.throw("more than 4 deep");
    expect(() => decode(TxnRequest, deep, { depth: 5, parts: 3 })).to.throw("more than 3 parts");
  });
});
