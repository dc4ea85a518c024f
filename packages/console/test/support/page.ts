import type { Page } from "./browser.js";

export const press = (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).first().click();

export const see = (page: Page, text: string | RegExp): Promise<void> =>
  page.getByText(text).filter({ visible: true }).first().waitFor();

/** Waits until the page has looked at a change whose reply was lost, and returns what it says. */
export async function findingOf(page: Page): Promise<string> {
  const settled = page.locator(".doubts p:visible", { has: page.getByText("Dismiss") });
  return settled.locator("> span").innerText();
}
