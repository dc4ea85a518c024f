import { once } from "node:events";
import { connect } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, codeOf, until } from "@raftkv/kit";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

describe("raftkv queue", () => {
  const { json, must, node, run } = commandsOnOneNode();
  const connectClient = async () =>
    closeWithTest(await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS }));
  const stderrOf = async (line: string): Promise<string> => (await run(line.split(" "))).err;
  /** Runs a command that fails, and returns its exit code and error code, such as "2 USAGE". */
  const refused = async (line: string): Promise<string> => {
    const { code, err } = await run([...line.split(" "), "--json"]);
    return `${code} ${(JSON.parse(err) as { error: { code: string } }).error.code}`;
  };

  it("adds jobs from an argument or a pipe, and refuses duplicate ids, bad JSON and bad options", async () => {
    expect(await must('queue add mail {"to":"ann"} --id 007')).to.equal("007\n");
    const savedOnWindows = { input: Buffer.from('\ufeff"bob"\r\n') };
    expect(await json("queue add mail --delay 2d", savedOnWindows)).to.have.keys("id");
    expect(await refused("queue add mail 1 --id 007")).to.equal("1 JOB_EXISTS");
    for (const rest of ["ann", "12345678901234567890", "1 --attempts 0", "1 --delay soon"])
      expect(await refused(`queue add mail ${rest}`), rest).to.equal("2 USAGE");
    expect(await refused("queue add a/b 1")).to.equal("2 INVALID_ARGUMENT");
    expect(await must("queue list")).to.match(/^NAME +WAITING +DELAYED +ACTIVE +DEAD\nmail +1 +1 +0 +0\n$/);
  });

  it("reaches the queues of a namespace, whose jobs no other namespace may commit", async () => {
    const client = await connectClient();
    const queue = client.namespace("shop/").queue("shipping");
    await must("queue add shipping 1 --namespace shop/");
    // `client` is outside the queue's namespace.
    expect(await codeOf(client.txn().then(queue.job(2)).commit())).to.equal("INVALID_ARGUMENT");
    expect(await codeOf(client.stm((tx) => tx.enqueue(queue.job(3))))).to.equal("INVALID_ARGUMENT");
    // Both of these should have been { delayMs: 60_000 }.
    expect(await codeOf(queue.add(4, { delay: 60_000 } as never))).to.equal("INVALID_ARGUMENT");
    expect(await codeOf(queue.add(5, 60_000 as never))).to.equal("INVALID_ARGUMENT");
    expect(await queue.counts()).to.include({ waiting: 1 });
    expect(await must("queue list --namespace shop/")).to.match(/\nshipping +1 +0 +0 +0\n$/);
  });

  it("hints on stderr at another namespace that has the queue, and leaves stdout unchanged", async () => {
    await must("queue add sms 1 --namespace eu/shop:");
    for (const line of [
      "list",
      "show sms",
      "retry sms --all",
      "purge sms --yes",
      "show sms --namespace eu/",
    ]) {
      const { code, err, out } = await run(`queue ${line} --json`.split(" "));
      expect(code, line).to.equal(0);
      expect(out.toString(), line).not.to.contain("eu/shop:");
      expect(err, line).to.match(/^hint: .*with --namespace "eu\/shop:"/);
    }
    expect(await refused("queue retry sms 7")).to.equal("1 JOB_NOT_FOUND");
    expect(await stderrOf("queue retry sms 7")).to.contain('--namespace "eu/shop:"');
    expect(await stderrOf("queue show sms --namespace eu/shop:")).to.equal("");
    expect(await stderrOf("queue add sms 1")).to.contain('--namespace "eu/shop:"');
  });

  it("status reports when a rate limit delays the jobs", async () => {
    const client = await connectClient();
    const queue = client.namespace("paid/").queue("calls");
    for (const data of [1, 2]) await queue.add(data);
    queue.work(() => {}, { rate: { max: 1, perMs: 3_000 * 86_400_000 } });
    await until("the rate is used up", async () => "heldByRate" in (await queue.status()));
    expect(await must("queue status calls --namespace paid/")).to.match(
      /the rate of 1 in 3000d is used up, .* until 20/,
    );
  });

  it("shows, skips, retries and removes the keys of an ordered queue, and refuses to purge it", async () => {
    const client = await connectClient();
    const hooks = client.namespace("web/").orderedQueue("hooks", { attempts: 1 });
    const line = (words: string): string => `queue ${words} --namespace web/`;
    for (const event of ["bad", "good"]) await hooks.add("tenant-7", event);
    const worker = hooks.work(() => Promise.reject(new Error("status 500")), { onError() {} });
    await until("the key is dead", async () => (await hooks.jobs.counts()).dead === 1);
    await worker.close();
    await hooks.add("a", 1);
    expect(await must(line("keys hooks"))).to.match(
      /^KEY +ITEMS +STATE +FAILURES +FIRST +ERROR\ntenant-7 +2 +dead +1 +"bad" +status 500\na +1 +waiting +0 +1 +-\n$/,
    );
    expect(await stderrOf(line("keys hooks --limit 1"))).to.contain("more than 1 keys");
    expect(await refused(line("purge hooks --yes"))).to.equal("2 USAGE");
    expect(await must(line("skip hooks tenant-7"))).to.equal('1 item skipped: "bad"\n');
    expect(await refused(line("skip hooks tenant-7"))).to.equal("1 JOB_NOT_FOUND");
    for (const kind of ["due", "job"]) await client.delete({ prefix: `web/queues/hooks/v1/${kind}/` });
    expect(await must(line("list"))).to.match(/\nhooks +0 +0 +0 +2\n$/);
    expect(await must(line("keys hooks"))).to.match(/\ntenant-7 +1 +stopped +0 +"good"/);
    await must(line("retry hooks tenant-7"));
    expect(await must(line("retry hooks --all"))).to.contain("1 job");
    expect(await refused(line("add hooks 1"))).to.equal("2 USAGE");
    await hooks.add("a", 2);
    expect(await must(line("remove hooks a"))).to.equal("2 items removed\n");
    expect(await must(line("keys hooks"))).to.match(/ERROR\ntenant-7 +1 +waiting +0 +"good" +-\n$/);
    expect(await refused(line("keys hoks"))).to.equal("1 QUEUE_NOT_FOUND");
  });

  it("skips a plain job that has died under a key of an ordered queue, and none of the key's items", async () => {
    const hooks = (await connectClient()).orderedQueue("mixed");
    await must("queue add mixed 7 --id t7");
    const seen: unknown[] = [];
    const worker = hooks.work(({ data }) => void seen.push(data), { onError() {} });
    await until("the plain job is dead", async () => (await hooks.jobs.counts()).dead === 1);
    for (const item of [1, 2]) await hooks.add("t7", item);
    expect(await must("queue skip mixed t7")).to.equal("1 item skipped: 7\n");
    await until("both items have run", () => seen.length === 2);
    await worker.close();
    expect(seen).to.deep.equal([1, 2]);
  });

  it("imports no items over those that a key has", async () => {
    const client = await connectClient();
    const hooks = client.orderedQueue("live");
    for (const key of ["k", "other"]) await hooks.add(key, "old");
    const input = Buffer.from(await must("export queues/live/ --prefix"));
    for (const key of ["k", "other"]) await hooks.remove(key);
    for (const item of ["new 1", "new 2"]) await hooks.add("k", item);
    expect((await run(["import"], { input })).err).to.match(/left out the items of 1 key .*live\/ordered\/k/);
    expect(await hooks.get("k")).to.include({ items: 2, data: "new 1" });
    expect(await hooks.get("other")).to.include({ items: 1, data: "old", state: "waiting" });
  });

  it("imports an item with its id, and neither it nor a job with once a second time", async () => {
    const client = await connectClient();
    const [ledger, mail] = [client.orderedQueue<number>("once-é"), client.queue<number>("once-mail")];
    const once = (id: string) => ({ id, keepMs: 3_600_000, once: true });
    for (let item = 1; item <= 12; item += 1)
      await ledger.add("k/é", item, item % 2 === 0 ? once(`é${item}`) : {});
    await must("queue add once-mail 0 --id m --keep 1h --once");
    expect(await refused("queue add once-mail 0 --id m --once")).to.equal("2 USAGE");
    const input = Buffer.from(await must("export queues/once- --prefix"));
    await Promise.all([ledger.remove("k/é"), mail.remove("m")]);

    await run(["import"], { input });
    const seen: number[] = [];
    const workers = [ledger, mail].map((queue) => queue.work(({ data }) => (seen.push(data), data)));
    expect(await Promise.all([ledger.wait("é12"), mail.wait("m")])).to.containSubset([
      { result: 12 },
      { result: 0 },
    ]);
    expect(seen.filter(Boolean).join()).to.equal("1,2,3,4,5,6,7,8,9,10,11,12");
    expect(await refused("queue add once-mail 0 --id m --keep 1h --once")).to.equal("1 JOB_EXISTS");

    expect((await run(["import"], { input })).err).to.match(/left out 6 items/);
    await until("the items have run", async () => (await ledger.get("k/é")) === null);
    await Promise.all(workers.map((worker) => worker.close()));
    expect(seen.slice(13)).to.deep.equal([1, 3, 5, 7, 9, 11]);
  });

  it("calls no key stopped while its worker keeps up", async () => {
    const hooks = (await connectClient()).orderedQueue("busy");
    const worker = hooks.work(() => undefined);
    const states = new Set<unknown>();
    for (let item = 0; item < 100; item += 1) {
      const look = async () => {
        for (let at = 0; at < 4; at += 1) states.add((await hooks.get("k"))?.state);
      };
      await Promise.all([hooks.add("k", item), look()]);
    }
    await worker.close();
    expect([...states]).not.to.include("stopped");
  });

  it("lists, shows, promotes and removes the jobs of every state", async () => {
    const client = await connectClient();
    const queue = client.queue("scan");
    // Each job's id is the state that the job will reach.
    await must("queue add scan [1] --id done --keep 1h --priority high");
    await must("queue add scan [1] --id dead --attempts 1");
    await must("queue add scan [1] --id active");
    await must("queue add scan [1] --id waiting --priority low");
    await must("queue add scan [1] --id delayed --delay 1d");
    queue.work(
      async (job) => {
        if (job.id === "dead") throw new Error("no \u001b[2Jscanner", { cause: new Error("unplugged") });
        if (job.id === "done") return { pages: 2 };
        // The job "active" occupies the worker, so "waiting" never starts.
        job.progress(40);
        return once(job.signal, "abort");
      },
      { onError: () => {} },
    );
    await until("a job has progress", async () => (await queue.get("active"))?.progress === 40);

    const rows = (await must("queue jobs scan")).split("\n").slice(1, -1);
    const idsAndStates = rows.map((row) => row.split(/ +/, 2).join(" "));
    expect(idsAndStates).to.deep.equal([
      "active active",
      "waiting waiting",
      "delayed delayed",
      "dead dead",
      "done done",
    ]);
    expect(rows[0], "the worker's pid and the progress").to.match(new RegExp(`:${process.pid} 40$`));
    expect(await must("queue show scan")).to.match(/\n\nACTIVE +SINCE .*\nactive +\S+Z /);
    expect(await must("queue get scan done")).to.match(/^result +\{"pages":2\}$/m);
    expect(await must("queue get scan dead"))
      .to.match(/unplugged\n +.*at /)
      .and.not.contain("\u001b");
    expect(await json("queue status scan")).to.include({ waiting: 1, active: 1, done: 1, workers: 1 });

    for (const line of ["get scan none", "remove scan none", "promote scan waiting"])
      expect(await refused(`queue ${line}`), line).to.equal("1 JOB_NOT_FOUND");
    for (const line of [
      "jobs scan --state failed",
      "add scan 1 --priority 5",
      "purge scan --all --done --yes",
    ])
      expect(await refused(`queue ${line}`), line).to.equal("2 USAGE");

    await must("queue promote scan delayed");
    await must("queue remove scan waiting");
    expect(await json("queue purge scan --done --yes")).to.deep.equal({ removed: 1 });
    expect(await queue.status()).to.include({ waiting: 1, delayed: 0, dead: 1, done: 0 });
    await must("queue purge scan --all --yes");
  });

  it("pauses only an existing queue, mentions the pause in list, show and add, and removes a schedule", async () => {
    const client = await connectClient();
    const queue = client.queue("fax");
    await queue.schedule("digest", { cron: "0 3 * * *", timeZone: "Europe/Oslo" });

    // "fxa" is a typing error, and the namespace "shop/" has no queue "fax".
    for (const line of ["pause fxa", "resume fxa", "status fxa", "jobs fxa", "pause fax --namespace shop/"])
      expect(await refused(`queue ${line}`), line).to.equal("1 QUEUE_NOT_FOUND");
    for (const line of ["show fxa", "retry fxa --all", "purge fxa --yes"])
      expect(await stderrOf(`queue ${line}`), line).to.equal('hint: there is no queue "fxa"\n');
    await must("queue add fax 1 --namespace eu/");
    expect(await stderrOf("queue resume fax")).to.contain('--namespace "eu/"');

    await must("queue pause fax");
    for (const line of ["list", "show fax", "add fax 1"])
      expect(await stderrOf(`queue ${line}`), line).to.contain('"fax" is paused');
    expect(await must("queue status fax")).to.match(
      / yes\n\nSCHEDULE .*\ndigest +0 3 \* \* \* +Europe\/Oslo /,
    );

    await must("queue resume fax");
    await must("queue unschedule fax digest");
    expect(await refused("queue unschedule fax digest")).to.equal("1 SCHEDULE_NOT_FOUND");
    expect(await json("queue status fax")).to.deep.include({ paused: false, schedules: [] });
  });

  it("shows, retries and purges dead jobs, and purges only with --yes", async () => {
    const client = await connectClient();
    const queue = client.queue("print");
    for (const id of ["a", "b", "c", "d"]) await must(`queue add print [1] --id ${id} --attempts 1`);
    const worker = queue.work(() => Promise.reject(new Error("out of\npaper")), { onError: () => {} });
    await until("all are dead", async () => (await queue.counts()).dead === 4);
    await worker.close();
    expect(await must("queue show print --limit 1")).to.match(
      /print +0 +0 +0 +4\n\nID .*\na +1 +\S+Z +\[1\] +out of paper\n$/,
    );
    expect((await json("queue show print"))["deadJobs"]).to.have.length(4);

    expect(await must("queue retry print a")).to.equal("1 job retried\n");
    expect(await refused("queue retry print a")).to.equal("1 JOB_NOT_FOUND");
    expect(await refused("queue retry print")).to.equal("2 USAGE");
    for (const flags of ["", " --all"])
      expect(await refused(`queue purge print${flags}`)).to.equal("2 NOT_CONFIRMED");
    expect(await json("queue retry print --all")).to.deep.equal({ retried: 3 });
    expect(await must("queue purge print --yes")).to.equal("0 jobs removed\n");
    expect(await json("queue purge print --all --yes")).to.deep.equal({ removed: 4 });
  });
});
