import type { Page } from "./browser.js";

export interface Answer {
  readonly status: number;
  readonly text: string;
}

/** The arguments of a put that creates a key. */
export function newKey(key: string, value = "value"): object {
  return { key, value, modRevision: 0, ttlMs: 0 };
}

/** Runs `fetch` in the page. The status is 0 if the browser hides the response from the page. */
export function fetchIn(page: Page, url: string, init: RequestInit = {}): Promise<Answer> {
  return page.evaluate(
    ([target, options]) =>
      fetch(target, options).then(
        async (response) => ({ status: response.status, text: await response.text() }),
        () => ({ status: 0, text: "" }),
      ),
    [url, init] as const,
  );
}

/** Returns the request with which the console's page makes a call. A string is sent as it is. */
export function callInit(given: object | string, headers: Record<string, string> = {}): RequestInit {
  const body = typeof given === "string" ? given : JSON.stringify(given);
  return { method: "POST", headers: { "content-type": "application/json", ...headers }, body };
}

/** Makes a call from a page at the console's address. Returns the status, followed by the code of a refusal. */
export async function callIn(
  page: Page,
  name: string,
  given: object | string = {},
  headers: Record<string, string> = {},
): Promise<string> {
  const { status, text } = await fetchIn(page, `console/api/${name}`, callInit(given, headers));
  return status === 200 ? "200" : `${status} ${(JSON.parse(text) as { code: string }).code}`;
}
