import { expect } from "chai";
import { seeds } from "../../seed.js";
import { ADDRESS, runAlone } from "../alone.js";
import { Socket } from "../system/socket.js";
import { createServer } from "./http.js";

const PORT = 80;

describe("The simulated HTTP server", () => {
  it("survives a connection that is reset before it is accepted, while the server closes", async () => {
    for (const seed of seeds(50)) {
      const isClosed = await runAlone(seed, async () => {
        const server = createServer();
        await new Promise<void>((resolve) => server.listen(PORT, ADDRESS, resolve));
        const socket = server.accept(Socket.connect(ADDRESS, PORT + 1).on("error", () => undefined));
        socket.reset();
        server.close();
        await new Promise((resolve) => socket.on("close", resolve));
        return socket.destroyed;
      });
      expect(isClosed, `seed ${seed}`).to.equal(true);
    }
  });
});
