import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { connect } from "@raftkv/client";
import { closeWithTest, codeOf } from "@raftkv/kit";
import { expect } from "chai";
import { raftkv } from "../support/captured.js";

const PASSWORD = "s3cret-of-root";

/** What an address that wants TLS does with plain bytes. */
const ANSWERS = {
  "closes the connection, as a node does": "",
  "answers 400, as a proxy does": "HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n",
  redirects: "HTTP/1.1 308 Permanent Redirect\r\nlocation: https://a/\r\ncontent-length: 0\r\n\r\n",
};

describe("a password without TLS", () => {
  for (const [does, answer] of Object.entries(ANSWERS))
    it(`is not sent to an address that ${does}`, async () => {
      let wire = "";
      const server = createServer((socket) => {
        socket.on("error", () => {}).on("data", (data) => (wire += data.toString("latin1")));
        // The delay lets a client send all that it sends unasked.
        socket.once("data", () => setTimeout(() => socket.end(answer), 50));
      }).listen(0, "127.0.0.1");
      closeWithTest({ close: () => void server.close() });
      await once(server, "listening");
      const endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`;
      const expectUnsent = (what: string): void => {
        expect(wire, what).not.to.equal("");
        expect(wire, what)
          .not.to.contain(PASSWORD)
          .and.not.contain(btoa(`root:${PASSWORD}`));
        wire = "";
      };
      const lines = ["kv get a", "status", "health", "top", "snapshot save -", "admin checkpoint"];
      for (const line of [...lines, `import --from-etcd ${endpoint} --from-user root`]) {
        const words = `${line} --endpoints ${endpoint} --user root --password-file - --timeout 500ms`;
        await raftkv(words.split(" "), {
          input: Buffer.from(PASSWORD),
          env: { RAFTKV_FROM_PASSWORD: PASSWORD },
        });
        expectUnsent(line);
      }
      await codeOf(connect({ endpoints: [endpoint], user: "root", password: PASSWORD, timeoutMs: 500 }));
      expectUnsent("the library");
    });
});
