import { expect } from "chai";
import { certificateEndOf } from "../../../dist/settings/tls/certificate-end.js";
import { issue, pemOf } from "@raftkv/kit/harness/certificates";
import type { Issued } from "@raftkv/kit/harness/certificates";

/** Returns which certificate expires first and in which year, as in "own 2030" or "CN=root 2030". */
function endOf(chain: readonly Issued[], trusted: readonly Issued[] | null): string {
  const { atMs, issuer } = certificateEndOf(pemOf(chain), trusted && pemOf(trusted));
  return `${issuer ?? "own"} ${new Date(atMs).getUTCFullYear()}`;
}

describe("certificateEndOf", () => {
  it("finds the earliest expiry among a certificate, its intermediate and its CA", async () => {
    for (const [own, middle, top, expected] of [
      [2030, 2031, 2032, "own 2030"],
      [2032, 2030, 2031, "CN=middle 2030"],
      [2031, 2032, 2030, "CN=root 2030"],
    ] as const) {
      const root = await issue("root", top);
      const intermediate = await issue("middle", middle, root);
      const node = await issue("node", own, intermediate);
      expect(endOf([node, intermediate], [root])).to.equal(expected);
      expect(endOf([node], [root, intermediate])).to.equal(expected);
      expect(endOf([node, intermediate, root], null)).to.equal(expected);
    }
  });

  it("ignores an old CA beside its successor, unless the node still depends on it", async () => {
    const [old, next] = [await issue("root", 2030), await issue("root", 2040)];
    const node = await issue("node", 2035, old);
    expect(endOf([node], [next, old])).to.equal("CN=root 2030");
    expect(endOf([await issue("node", 2035, next)], [old, next])).to.equal("own 2035");
    expect(endOf([node], [old, await issue("root", 2040, undefined, old.keys)])).to.equal("own 2035");
  });

  it("counts the clients' CA, although another has signed the node's certificate", async () => {
    const node = await issue("node", 2035, await issue("public", 2040));
    expect(endOf([node], [await issue("clients", 2030)])).to.equal("CN=clients 2030");
    const bundle = [await issue("nodes", 2040), await issue("clients", 2030), await issue("long gone", 1970)];
    expect(endOf([node], bundle)).to.equal("CN=clients 2030");
  });
});
