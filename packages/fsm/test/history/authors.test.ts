import { expect } from "chai";
import { AUTHORS_MAX, Authors } from "../../dist/history/authors.js";

// Clients are numbered from 4, because 1 to 3 stand for the cluster itself. `wrote` takes a client's label or number,
// and a revision.
describe("Authors (F13)", () => {
  it("numbers a client when it first writes, and ignores an unknown number", () => {
    const authors = new Authors();
    authors.wrote(9, 1);
    expect([authors.refOf("a"), authors.numberOf("a"), authors.labelOf(4)]).to.deep.equal(["a", 4, null]);
    authors.wrote("a", 2);
    authors.wrote("a", 3);
    expect([authors.refOf("a"), authors.numberOf("b"), authors.labelOf(4)]).to.deep.equal([4, 5, "a"]);
  });

  it("recognizes a client by its number as well as by its label", () => {
    const authors = new Authors();
    authors.wrote("a", 1);
    expect([authors.numberOf("a"), authors.numberOf(4)]).to.deep.equal([4, 4]);
  });

  it("forgets the client that has not written for longest, and never reuses its number", () => {
    const authors = new Authors();
    for (let at = 1; at <= AUTHORS_MAX; at += 1) authors.wrote(`c${at}`, at);
    authors.wrote("c1", AUTHORS_MAX + 1);
    authors.wrote("new", AUTHORS_MAX + 2);
    expect([4, 5, 6].map((number) => authors.labelOf(number))).to.deep.equal(["c1", null, "c3"]);
    expect(authors.numberOf("c2")).to.equal(AUTHORS_MAX + 5);
  });

  it("forgets the user that was deleted first", () => {
    const authors = new Authors();
    for (let id = 1; id <= AUTHORS_MAX + 1; id += 1) authors.userDeleted(id, `u${id}`);
    expect([authors.formerUser(1), authors.formerUser(2)]).to.deep.equal([null, "u2"]);
  });
});
