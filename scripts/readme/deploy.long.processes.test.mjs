// Runs the commands of the guides as printed. One disposable machine plays all three servers: it has a network
// namespace of its own, with the page's addresses on its loopback device. Short scripts stand in for ssh and systemd.
import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { expect } from "chai";
import { PATIENCE_MS, PATIENTLY } from "../../tests/kit/dist/index.js";
import { write } from "../checkout/tiny-checkout.mjs";
import { Skipped, inTemporaryFolder, step } from "../package/steps.mjs";
import { namedBlocks, shellLine } from "./blocks.mjs";
import { CHECKOUT, withMachine } from "./machine.mjs";

const BLOCKS = {
  "Zones and regions": ["zones"],
  "Start a cluster": ["start", "use"],
  "Connect an application": ["user", "program"],
};

const PROGRAMS = {
  raftkv: `exec ${process.execPath} ${CHECKOUT}/packages/cli/bin/raftkv.cjs "$@"`,
  ssh: 'cd /; exec env -u RAFTKV_CLIENT_DIR sh -c "$2"',
  systemctl: `for name; do :; done; name=\${name#raftkv@}
pid=$(cat "/tmp/$name.pid" 2>/dev/null) && grep -qs '^State:.[^Z]' "/proc/$pid/status" || pid=0
case "$1 $3" in
  is-enabled*) test -e "/tmp/$name.log" ;;
  "show MainPID") echo "MainPID=$pid" ;;
  "show ActiveState") if [ $pid = 0 ]; then echo ActiveState=failed; else echo ActiveState=active; fi ;;
  enable*)
    value() { sed -n "s/%i/$name/; s/^$1=//p" /etc/systemd/system/raftkv@.service; }
    touch "/tmp/$name.log"
    runuser -u "$(value User)" -- $(value ExecStart) </dev/null >"/tmp/$name.log" 2>&1 &
    echo $! >"/tmp/$name.pid" ;;
esac`,
  journalctl: 'cat "/tmp/${2#raftkv@}.log"',
};

const NETWORK = `ip link set lo up
for n in 1 2 3; do ip address add 10.0.0.$n/32 dev lo; ip address add 10.0.1.$n/32 dev lo; done
mkdir -p /mnt/backups/shop /home/reader/node_modules; cd /home/reader; ln -s ${CHECKOUT}/packages/client node_modules/raftkv
`;

/**
 * A renewal keeps edited settings. A folder of another CA, or one for another machine, installs nothing.
 * An installed node gets a backup only if it can use it.
 */
const AFTERWARDS = `echo '# edited' >>/etc/raftkv/n1.yaml
raftkv setup renew n1 | tail -1 | sh -e
raftkv setup n1=10.0.0.1 n9=10.0.0.9 --dir other >/dev/null
other/nodes/n1/install.sh root@10.0.0.1 2>&1 || echo "n1 refused"
other/nodes/n9/install.sh root@10.0.0.1 2>&1 || echo "n9 refused"
cmp raftkv-setup/nodes/n1/cert.pem /etc/raftkv/n1/cert.pem
grep -q edited /etc/raftkv/n1.yaml
test ! -e /etc/raftkv/n9
timeout 60 sh -c 'until raftkv status 2>&1 | grep -q "restorable up to"; do sleep 0.2; done'
test "$(grep -E '^(Protect|ReadWrite)' /etc/systemd/system/raftkv@n1.service.d/backup.conf)" = ProtectSystem=full
sed -i /^backup-/d /etc/raftkv/n2.yaml /etc/raftkv/n3.yaml
raftkv-setup/nodes/n2/install.sh root@10.0.0.2
grep -qx 'backup-key-file: /etc/raftkv/n2/backup.key' /etc/raftkv/n2.yaml
raftkv setup backup 's3://shop?endpoint=http://127.0.0.1:1' >/dev/null
raftkv-setup/nodes/n3/install.sh root@10.0.0.3 2>&1 || echo "n3 lacks credentials"
printf 'AWS_ACCESS_KEY_ID = a\\r\\nAWS_SECRET_ACCESS_KEY="b"' >raftkv-setup/backup.env
raftkv-setup/nodes/n3/install.sh root@10.0.0.3 2>&1 || echo "n3 lacks a server"
test "$(grep -c ^backup- /etc/raftkv/n3.yaml)" = 0
stat -c '%U %a %n' /etc/raftkv/n3/backup.env /etc/raftkv/n1/backup.key /etc/raftkv/n1/key.pem /var/lib/raftkv/n1
raftkv kv get invoices/1
`;

const blocks = namedBlocks("docs/deploy.md", readFileSync("docs/deploy.md", "utf8"), BLOCKS);
// `health` fails while any one node is still starting, which a person at a keyboard does not notice.
const patience = `timeout ${PATIENCE_MS / 1000} sh -c 'until raftkv health; do sleep 0.2; done' >/dev/null\n`;

async function runOnMachine(test, script) {
  if (spawnSync("unshare", ["--net", "--pid", "--fork", "ip", "link"]).status !== 0) {
    console.warn("      skipped: it needs root on Linux, unshare and ip");
    test.skip();
  }
  const follow = (machine) => {
    for (const [name, text] of Object.entries(PROGRAMS)) {
      write(machine.outside("/usr/local/bin"), { [name]: `#!/bin/sh\n${text}\n` });
      chmodSync(machine.outside(`/usr/local/bin/${name}`), 0o755);
    }
    write(machine.outside("/home/reader"), { "app.mjs": blocks.program });
    // The nodes end with the process namespace.
    const isolated = ["unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"];
    const line = shellLine(script.join(""));
    return step(machine.line([...isolated, ...line]), { env: machine.env });
  };
  return inTemporaryFolder((folder) => withMachine(folder, follow)).catch((error) => {
    if (!(error instanceof Skipped)) throw error;
    console.warn(`      skipped: ${error.message}`);
    test.skip();
  });
}

describe("docs/deploy.md", () => {
  it("leads to a cluster with TLS and a root user in five commands", async function () {
    const commands = blocks.start.trim().split("\n");
    expect(commands).to.have.length(5);
    const script = [
      NETWORK,
      blocks.start,
      patience,
      blocks.use,
      blocks.user,
      "node app.mjs\n",
      "raftkv auth status\n",
      AFTERWARDS,
    ];
    const output = await runOnMachine(this, script);
    const printed = commands.slice(1).map((line) => `  ${line.replace("$PWD", "/home/reader")}\n`);
    expect(output).to.contain(`Next, run:\n${printed.join("")}`);
    expect(output).to.contain("authentication is on\n");
    expect(output).to.match(
      /does not trust the CA of this folder.*\nn1 refused\n.*10\.0\.0\.9.*\nn9 refused\n/,
    );
    expect(output).to.contain("n2: added the backup");
    expect(output).to.match(/BACKUP_DENIED[^]*n3 lacks credentials[^]*ECONNREFUSED[^]*n3 lacks a server/);
    expect(output).to.match(/root 600 \S+backup.env\nraftkv 600 \S+backup.key\n/);
    expect(output).to.match(/raftkv 600 \S+key.pem\nraftkv 7\d\d \S+\nopen\s*$/);
  });

  it("takes a new disk, fails with the reason of a node that exits, and starts it once that is mended", async function () {
    const script = `(mkdir zones; cd zones; ${blocks.zones.trim()} >/dev/null; grep -rqx 'leader-priority: 0' raftkv-setup/nodes/n3)
raftkv setup n1=10.0.0.1 >/dev/null
mkdir -p /var/lib/raftkv/n1/lost+found /var/lib/raftkv/n1/wal
chmod 0 /var/lib/raftkv/n1/wal
raftkv-setup/nodes/n1/install.sh root@10.0.0.1 2>&1 || echo "ended with $?"
chmod 755 /var/lib/raftkv/n1/wal
raftkv-setup/nodes/n1/install.sh root@10.0.0.1
RAFTKV_CLIENT_DIR=raftkv-setup/clients/root raftkv kv put a 1 ${PATIENTLY}
`;
    expect(await runOnMachine(this, [NETWORK, script])).to.match(
      /error: .*wal fails with EACCES.*\nerror: n1 has exited.*\nended with 2\nn1: started.*\n/,
    );
  });
});

describe("docs/backup.md", () => {
  it("brings back three lost machines in five commands, and then makes a staging copy", async function () {
    const page = readFileSync("docs/backup.md", "utf8");
    const blockOf = (heading) => /```sh\n([^]*?)```/.exec(page.slice(page.indexOf(`### ${heading}`)))[1];
    const [lost, copy] = [blockOf("After the loss of all machines"), blockOf("A staging copy")];
    expect(lost.trim().split("\n")).to.have.length(5);
    const verified = `timeout 90 sh -c 'until raftkv status 2>&1 | grep -q "lag 0 s.*; verified"; do sleep 0.5; done'\n`;
    const lose = `timeout 60 sh -c 'until raftkv export --snapshot /mnt/backups/shop greeting | grep -q greeting; do sleep 1; done' >/dev/null 2>&1
for pid in $(raftkv status --json | grep -o '"pid": *[0-9]*' | tr -cd '0-9\\n'); do kill -9 $pid; done
mv raftkv-setup/backup.key .; unset RAFTKV_CLIENT_DIR
rm -rf raftkv-setup /etc/raftkv /var/lib/raftkv /tmp/n?.log /tmp/n?.pid; mkdir /mnt/backups/staging
`;
    const look = `${patience}${verified}echo "found $(raftkv kv get greeting), $(raftkv user list | grep -c billing) user, $(raftkv status 2>&1 | grep -c backup) line"\n`;
    const staging = `${copy.trim()} >printed; sed '1,/^Next/d' printed >next; . ./next\n`;
    const script = [
      NETWORK,
      blocks.start,
      patience,
      blocks.user,
      blocks.use,
      lose,
      lost,
      look,
      staging,
      look,
    ];
    const output = await runOnMachine(this, script);
    expect(output.match(/^found .*/gm)).to.deep.equal(Array(2).fill("found hello, 1 user, 1 line"));
    expect(output).to.contain("restored s3 in /var/lib/raftkv/s3");
  });
});

describe("contrib/README.md", () => {
  it("sets up the unit by hand, and the node starts again without `init`", async function () {
    const page = readFileSync("contrib/README.md", "utf8");
    const section = /^## systemd\n[^]*?(?=^#)/m.exec(page)[0];
    const recipe = namedBlocks("contrib/README.md", section, { systemd: ["unit", "withoutInit"] });
    const script = `cp -r ${CHECKOUT}/contrib .
printf '%s\\n' 'listen-client: 127.0.0.1:7401' 'listen-peer: 127.0.0.1:7501' >n1.yaml
printf '%s\\n' 'name: n1' 'init: true' 'initial-cluster: n1=127.0.0.1:7501' 'data-dir: /var/lib/raftkv/n1' >>n1.yaml
${recipe.unit}
export RAFTKV_ENDPOINTS=127.0.0.1:7401
${patience}${recipe.withoutInit}
kill $(cat /tmp/n1.pid)
while systemctl show --property ActiveState raftkv@n1 | grep -q =active; do sleep 0.2; done
systemctl enable --now raftkv@n1
${patience}cat /etc/raftkv/n1.yaml
`;
    expect(await runOnMachine(this, [NETWORK, script])).to.match(
      /name: n1\ninitial-cluster: .*\ndata-dir: \S+\s*$/,
    );
  });
});
