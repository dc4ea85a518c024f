import type { PeerIdentity, PeerMember } from "@raftkv/protocol";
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
    logFormat: 1,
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
  /** Handshakes with n2, each with what it said and where it was dialled, and the address that is told afterwards. */
  const cases: readonly (readonly [string, readonly (readonly [string, string | null])[], string])[] = [
    ["is the configured address while it answers there", [["inner:1", "n2:7501"]], "n2:7501"],
    [
      "stays that when it dials in and says the same",
      [
        ["inner:1", "n2:7501"],
        ["inner:1", null],
      ],
      "n2:7501",
    ],
    [
      "is that again once it answers there",
      [
        ["inner:1", "inner:1"],
        ["inner:1", "n2:7501"],
      ],
      "n2:7501",
    ],
    [
      "is what it says when it dials in from a new place",
      [
        ["n2:7501", "n2:7501"],
        ["new:1", null],
      ],
      "new:1",
    ],
    [
      "is what it says when it answers only there",
      [
        ["inner:1", "n2:7501"],
        ["inner:1", "inner:1"],
      ],
      "inner:1",
    ],
  ];
  for (const [title, handshakes, told] of cases) {
    it(title, () => {
      const addressBook = new AddressBook([]);
      for (const [advertisePeer, dialled] of handshakes)
        addressBook.heard(identity("n2", { advertisePeer }), identity("n1"), dialled);
      expect(addressBook.asHeard([member("n2")])).to.deep.equal([member("n2", told)]);
    });
  }
});
