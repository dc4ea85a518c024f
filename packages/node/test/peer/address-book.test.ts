// `AddressBook` learns from handshakes where members have moved. `elsewhere` returns the addresses to try besides a
// member's configured one, and `asHeard` the member list with the addresses to pass on to others.
import type { PeerIdentity, PeerMember } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { AddressBook } from "../../dist/peer/formation/address-book.js";

const member = (name: string, peer = `${name}:7501`): PeerMember => ({
  name,
  serverId: `id-${name}`,
  peer,
  client: null,
  witness: false,
});

function identity(name: string, more: Partial<PeerIdentity> = {}): PeerIdentity {
  return {
    clusterId: "c",
    name,
    serverId: `id-${name}`,
    advertisePeer: `${name}:7501`,
    advertiseClient: `${name}:7401`,
    members: ["n1", "n2", "n3"].map((one) => member(one)),
    membersIndex: 0,
    restored: null,
    logFormat: 14,
    ...more,
  };
}

describe("AddressBook.elsewhere (R25)", () => {
  const listed = [{ name: "n2", host: "listed", port: 7501, witness: false }];

  it("returns nothing for an added member that was never met, even if an old list has its name", () => {
    const addressBook = new AddressBook(listed);
    expect(addressBook.elsewhere(member("n2"))).to.deep.equal(["listed:7501"]);
    expect(addressBook.elsewhere({ ...member("n2"), serverId: null })).to.deep.equal([]);
  });

  it("returns nothing for an unmoved member that this node reaches through a tunnel", () => {
    const addressBook = new AddressBook([]);
    const tunnel = member("n2", "tunnel:1");
    const own = identity("n1", { members: [member("n1"), tunnel, member("n3")] });
    for (const name of ["n2", "n3"]) addressBook.heard(identity(name), own);
    expect(addressBook.elsewhere(tunnel)).to.deep.equal([]);
  });

  it("does not return the configured address", () => {
    const addressBook = new AddressBook(listed);
    expect(addressBook.elsewhere(member("n2", "listed:7501"))).to.deep.equal([]);
  });

  it("returns the advertised address once either side knows that the members have changed", () => {
    for (const { peerIndex, ownIndex } of [
      { peerIndex: 5, ownIndex: 0 },
      { peerIndex: 0, ownIndex: 5 },
    ]) {
      const addressBook = new AddressBook([]);
      addressBook.heard(
        identity("n2", { membersIndex: peerIndex }),
        identity("n1", { membersIndex: ownIndex }),
      );
      expect(addressBook.elsewhere(member("n2", "outdated:1"))).to.deep.equal(["n2:7501"]);
      expect(addressBook.said("id-n2")).to.equal("n2:7501");
    }
  });

  it("returns the address that a member last advertised, until it moves back", () => {
    const addressBook = new AddressBook([]);
    const found = ["first:1", "second:1", "n2:7501"].map((advertisePeer) => {
      addressBook.heard(identity("n2", { advertisePeer }), identity("n1"));
      return addressBook.elsewhere(member("n2"));
    });
    expect(found).to.deep.equal([["first:1"], ["second:1"], []]);
  });
});

describe("AddressBook.asHeard (R25)", () => {
  /**
   * Each case has a title, the handshakes with n2, and the expected address. A handshake is [the address that n2
   * advertised, the address at which it was dialled or null if it dialled in]. Its configured address is n2:7501.
   */
  const cases: readonly (readonly [string, readonly (readonly [string, string | null])[], string])[] = [
    ["keeps the configured address before any handshake", [], "n2:7501"],
    ["keeps the configured address while n2 answers there", [["inner:1", "n2:7501"]], "n2:7501"],
    [
      "keeps the configured address if n2 dials in with an unchanged advertised address",
      [
        ["inner:1", "n2:7501"],
        ["inner:1", null],
      ],
      "n2:7501",
    ],
    [
      "returns to the configured address once n2 answers there",
      [
        ["inner:1", "inner:1"],
        ["inner:1", "n2:7501"],
      ],
      "n2:7501",
    ],
    [
      "uses the advertised address if n2 dials in with a new one",
      [
        ["n2:7501", "n2:7501"],
        ["new:1", null],
      ],
      "new:1",
    ],
    [
      "uses the advertised address if n2 answers only there",
      [
        ["inner:1", "n2:7501"],
        ["inner:1", "inner:1"],
      ],
      "inner:1",
    ],
  ];
  for (const [title, handshakes, expected] of cases) {
    it(title, () => {
      const addressBook = new AddressBook([]);
      for (const [advertisePeer, dialled] of handshakes)
        addressBook.heard(identity("n2", { advertisePeer }), identity("n1"), dialled);
      expect(addressBook.asHeard([member("n2")])).to.deep.equal([member("n2", expected)]);
    });
  }
});
