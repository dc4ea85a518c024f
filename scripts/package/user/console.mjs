// Asks a node for its console as a browser would: the page, every file that the page names, and one call.
import assert from "node:assert/strict";

export async function checkConsole(endpoint) {
  const text = async (path, init) => {
    const response = await fetch(new URL(path, `http://${endpoint}/`), init);
    assert.equal(response.status, 200, `${path} answers with ${response.status}`);
    return response.text();
  };
  const paths = [...(await text("")).matchAll(/(?:src|href)="([^"#]+)"/g)].map(([, path]) => path);
  assert.ok(paths.includes("console/page.js"), "the page names no script");
  assert.ok(paths.includes("console/page.css"), "the page names no stylesheet");
  for (const path of paths) assert.notEqual(await text(path), "", `${path} is empty`);
  assert.match(await text("console/licenses.txt"), /^preact /m);
  const call = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  assert.equal(JSON.parse(await text("console/api/session", call)).state, "admitted");
}
