import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { directoryForEachTest } from "@raftkv/kit";
import { runCommandLine } from "../../dist/command-line.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

const PASSWORDS: Readonly<Record<string, string>> = { root: "rööt secret", ann: "secret of ann " };

describe("raftkv auth, user and role", () => {
  const cwd = directoryForEachTest();
  // Authentication is on. The user ann has the role "team", which may read and write the prefix "team/".
  let cluster: LocalNodes;

  /**
   * Runs a command as `user`, and checks that no password is printed. Returns stdout on success, and otherwise the exit
   * code and the error code, such as "2 USAGE".
   */
  async function run(user: string | null, line: string, input: string | Buffer = ""): Promise<string> {
    writeFileSync(join(cwd(), "password"), `${PASSWORDS[user ?? ""] ?? "wrong secret"}\n`);
    const login = user === null ? {} : { RAFTKV_USER: user, RAFTKV_PASSWORD_FILE: "password" };
    const env = { RAFTKV_ENDPOINTS: cluster.endpoint("n1"), ...login };
    const args = [...line.split(" "), PATIENTLY];
    const { code, err, out } = await raftkv(args, { env, cwd: cwd(), input: Buffer.from(input) });
    expect(err + out.toString(), line).not.to.contain("secret");
    return code === 0 ? out.toString() : `${code} ${/\((\w+)\)$/m.exec(err)?.[1] ?? err}`;
  }

  before(async () => {
    cluster = await startCluster({ nodes: 1, settings: { statusAccess: "login" } });
    const env = { RAFTKV_ENDPOINTS: cluster.endpoint("n1") };
    const must = async (line: string, input = ""): Promise<void> => {
      const { code, err } = await raftkv([...line.split(" "), PATIENTLY], { env, input: Buffer.from(input) });
      expect(code, err).to.equal(0);
    };
    await must("user add root --new-password-file -", PASSWORDS["root"]);
    await must("user add ann --new-password-file -", PASSWORDS["ann"]);
    await must("user grant root root");
    await must("role add team");
    await must("user grant ann team");
    await must("role allow team readwrite team/ --prefix");
    await must("auth enable");
  });

  it("user and role commands change and show users, roles and permissions", async () => {
    for (const line of [
      "add r",
      "allow r read a",
      "allow r write b d",
      "allow r read x --from-key",
      "allow r read p --prefix",
      "deny r a",
    ])
      expect(await run("root", `role ${line}`)).to.contain("role r");
    expect(await run("root", "role allow team read team/*")).to.equal("role team has read on key team/*\n");
    expect(await run("root", "role allow r read p --prefix")).to.equal("role r has read on prefix p\n");
    expect((await run("root", "role show r")).replaceAll(/ +/g, " ")).to.equal(
      "ROLE ACCESS KEYS\nr write from b before d\nr read prefix p\nr read from x\n",
    );
    for (const line of ["add cert --no-password", "grant cert r", "grant cert team", "revoke cert team"])
      await run("root", `user ${line}`);
    expect(JSON.parse(await run("root", "user show cert --json"))).to.deep.equal({
      name: "cert",
      roles: ["r"],
      hasPassword: false,
    });
    await run("root", "user delete cert");
    await run("root", "role delete r");
    expect(await run("root", "user list")).to.equal(
      "USER  PASSWORD  ROLES\nann   yes       team\nroot  yes       root\n",
    );
    expect(await run("root", "role show r")).to.equal("5 ROLE_NOT_FOUND");
    expect(await run("root", "auth status")).to.equal("authentication is on\n");
  });

  it("every command logs in, including those that use HTTP", async () => {
    for (const line of ["kv put a 1", "admin checkpoint", "admin hash", "snapshot save file"]) {
      expect(await run(null, line), line).to.equal("5 UNAUTHENTICATED");
      expect(await run("nobody", line), line).to.equal("5 LOGIN_FAILED");
      expect(await run("ann", line), line).to.equal("5 PERMISSION_DENIED");
      expect(await run("root", line), line).not.to.match(/^\d /);
    }
    for (const line of ["status", "top --once --interval 100ms"]) {
      expect(await run(null, line), line).to.equal("5 UNAUTHENTICATED");
      expect(await run("ann", line), line).to.contain("leader");
    }
    expect(await run(null, "health")).to.match(/yes +yes/);
  });

  it("auth whoami detects a wrong password even while authentication is off", async () => {
    await run("root", "auth disable");
    const answers = [
      await run("ann", "auth whoami"),
      await run("ann", "auth whoami --password-file -", "no"),
    ];
    await run("root", "auth enable");
    expect(answers).to.deep.equal(["ann\n", "5 UNAUTHENTICATED"]);
  });

  it("--password-file accepts CRLF and a byte-order mark, but not an empty file or two lines", async () => {
    const password = PASSWORDS["root"] ?? "";
    for (const saved of [password, `${password}\r\n`, `\ufeff${password}\n\n`])
      expect(await run("root", "auth status --password-file -", saved)).to.contain("is on");
    for (const saved of ["", "\n", `${password}\nsecret`])
      expect(await run("root", "auth status --password-file -", saved)).to.equal("2 USAGE");
  });

  it("a password is refused as an argument, and on stdin if the command reads its data from there", async () => {
    const lines = [
      "kv get a --password=secret",
      "kv get a --user root:secret",
      "kv get a --password-file secret",
      "user add bob secret",
      "user add bob:secret",
      "user add bob",
      ...["kv put a -", "kv txn", "import", "stream append s"].map((line) => `${line} --password-file -`),
    ];
    for (const line of lines) expect(await run("root", line, PASSWORDS["root"]), line).to.equal("2 USAGE");
  });

  it("user passwd prompts at a terminal, and does not echo what is typed", async () => {
    const input = Object.assign(new PassThrough(), { isTTY: true });
    const [out, err] = [new PassThrough(), new PassThrough()];
    // Each prompt gets the next answer. The second has a typing error, which a backspace (\u007f) takes back.
    const typed = [PASSWORDS["root"], "secret of ann!\u007f ", PASSWORDS["ann"]];
    let said = "";
    err.on("data", (text: Buffer) => {
      said += text.toString();
      if (said.endsWith(": ")) setImmediate(() => input.write(`${typed.shift()}\r`));
    });
    const args = `user passwd ann --user root ${PATIENTLY} --endpoints ${cluster.endpoint("n1")}`.split(" ");
    const code = await runCommandLine(args, { input, out, err, env: {}, cwd: cwd(), commandName: null });
    expect(code, said).to.equal(0);
    expect(said).to.equal("password of root: \nnew password of ann: \nrepeat the password: \n");
    expect(await run("ann", "kv put team/a 1")).to.contain("revision");
  });
});
