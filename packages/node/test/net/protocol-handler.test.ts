// `combineHandlers` presents the handlers of several protocols on the client address as one.
import { expect } from "chai";
import { combineHandlers } from "../../dist/net/protocol-handler.js";
import { requestWith, responseTo } from "../support/plain-parts.js";

describe("combineHandlers", () => {
  for (const hook of ["serveHttp", "serveOwnHttp"] as const)
    it(`offers a request to each protocol's ${hook} until one answers it`, () => {
      const asked: string[] = [];
      const serving = (path: string) => ({
        [hook]({ url }: { url?: string | undefined }) {
          asked.push(path);
          return url === path;
        },
      });
      const combined = combineHandlers([{}, serving("/a"), serving("/b"), serving("/c")]);
      expect(combined[hook](requestWith({ url: "/b" }), responseTo())).to.equal(true);
      expect(asked).to.deep.equal(["/a", "/b"]);
      expect(combined[hook](requestWith({ url: "/unknown" }), responseTo())).to.equal(false);
    });

  it("is answering while any protocol is", () => {
    expect(combineHandlers([{}, { isAnswering: true }]).isAnswering).to.equal(true);
    expect(combineHandlers([{}, { isAnswering: false }]).isAnswering).to.equal(false);
  });
});
