import { skipFor } from "@raftkv/kit";
import { findChromium, launchChromium } from "@raftkv/kit/browser";
import { expect } from "chai";
import { Timeline, renderPage } from "@raftkv/chaos";

const MARKUP = `</pre></div></title></svg><img src="x"><script>document.title = "&amp;"</script>`;

const pageOf = (timeline: Timeline, text = "FAIL"): string =>
  renderPage(timeline, {
    verdict: "fail",
    headline: text,
    hints: [text],
    lacksOutput: false,
    checkOutput: [text],
  });

describe("the page of raftkv chaos", () => {
  it("shows markup in keys and output as text, and loads nothing", async function () {
    if (findChromium() === null) skipFor(this, "chromium is not installed");
    const timeline = new Timeline();
    timeline.noteLeader("n2");
    timeline.begin("runs", "run", "run 1");
    timeline.begin("faults", "freeze", "freeze: paused the program");
    timeline.mark("freeze: paused the program");
    timeline.addLine("write", `put ${MARKUP}`);
    timeline.addLine("output", MARKUP);
    const browser = await launchChromium();
    try {
      const page = await browser.newPage();
      const requests: string[] = [];
      page.on("request", (request) => requests.push(request.url()));
      await page.setContent(pageOf(timeline, MARKUP));
      for (const part of [".verdict", "div.write", "div.output"])
        expect(await page.locator(part).textContent()).to.include(MARKUP);
      expect(await page.locator("rect.fault").first().isVisible()).to.equal(true);
      expect([await page.locator("img, script").count(), requests]).to.deep.equal([0, []]);
    } finally {
      await browser.close();
    }
  });

  it("keeps the lines on both sides of a mark, and counts the others", () => {
    const timeline = new Timeline();
    timeline.mark("run 1 began");
    for (let at = 1; at <= 100; at += 1) timeline.addLine("write", `key-${at}`);
    const shown = [...pageOf(timeline).matchAll(/key-(\d+)|(\d+ more)/g)].map(
      (found) => found[1] ?? found[2],
    );
    expect(shown.join()).to.equal("1,2,3,4,5,90 more,96,97,98,99,100");
  });

  it("begins with the check's output, and lets no lock crowd out the program's writes", () => {
    const timeline = new Timeline();
    timeline.mark("run 1 began");
    for (let at = 1; at <= 100; at += 1) timeline.addLine(at === 50 ? "write" : "folded", `key-${at}`);
    expect(pageOf(timeline, "no bill"))
      .to.match(/no bill<\/div>\n<h2>What the check printed<\/h2><pre>no bill/)
      .and.match(/key-50<\/div><details><summary>99 writes of locks and queues/)
      .and.not.include("99th");
  });

  it("stays below 3 MB however long the run is", () => {
    const timeline = new Timeline();
    for (let run = 0; run < 5_000; run += 1) {
      timeline.begin("faults", "pause", "paused the leader").end = timeline.nowMs();
      timeline.mark(`run ${run} began`);
      for (let line = 0; line < 40; line += 1)
        timeline.addLine(line < 20 ? "output" : "write", "x".repeat(1_000));
    }
    expect(pageOf(timeline)).to.include("run 4999 began").and.to.have.length.below(3_000_000);
  });
});
