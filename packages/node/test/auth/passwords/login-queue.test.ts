// `LoginQueue` lets the addresses of logins take turns. When it is full, `add` evicts from the longest line.
import { expect } from "chai";
import { LoginQueue } from "../../../dist/auth/passwords/login-queue.js";

const loginFrom = (address: string) => ({ address, name: "ann" });

describe("LoginQueue (A7)", () => {
  it("turns the newcomer away if no line is longer than its own", () => {
    const queue = new LoginQueue(3);
    for (const address of ["10.0.0.1", "10.0.0.2", "10.0.0.2"]) queue.add(loginFrom(address));
    const newcomer = loginFrom("10.0.0.1");
    expect(queue.add(newcomer)).to.equal(newcomer);
  });

  it("tells IPv4 clients apart on a listener for IPv6", () => {
    const queue = new LoginQueue(2);
    const [guesser, other] = [loginFrom("::ffff:10.0.0.1"), loginFrom("::ffff:10.0.0.2")];
    queue.add(guesser);
    queue.add(guesser);
    expect(queue.add(other)).to.equal(guesser);
  });
});
