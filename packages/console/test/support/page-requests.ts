// The ways other than `fetch` in which a web page can send a request.
import { CLIENT_PATH } from "@raftkv/protocol";
import type { Page } from "./browser.js";

/** Loads a URL into a new element. Resolves with the event that follows, which is "load" or "error". */
export function embed(page: Page, tag: "img" | "script" | "iframe", src: string): Promise<string> {
  return page.evaluate(`new Promise((resolve) => {
    const done = ({ type }) => resolve(type);
    const properties = { src: ${JSON.stringify(src)}, referrerPolicy: "no-referrer", onload: done, onerror: done };
    document.body.append(Object.assign(document.createElement("${tag}"), properties));
  })`);
}

/** Submits a form, whose plain-text encoding is chosen so that the body is this JSON object with one more field. */
export function submitForm(page: Page, action: string, json: string): Promise<unknown> {
  return page.evaluate(`new Promise((onload) => {
    const make = (tag, properties) => Object.assign(document.createElement(tag), properties);
    const target = String(Math.random());
    const form = make("form", { action: ${JSON.stringify(action)}, method: "POST", enctype: "text/plain", target });
    form.append(make("input", { name: ${JSON.stringify(`${json.slice(0, -1)},"x":"`)}, value: '"}' }));
    const frame = make("iframe", { name: target });
    document.body.append(frame, form);
    frame.onload = () => onload();
    form.submit();
  })`);
}

/** Opens a WebSocket to the client protocol. Resolves with the event that follows, "open" or "error". */
export function openSocket(page: Page, origin: string): Promise<string> {
  return page.evaluate(`new Promise((resolve) => {
    const socket = new WebSocket("${origin.replace("http", "ws")}${CLIENT_PATH}");
    socket.onopen = socket.onerror = ({ type }) => resolve(type);
  })`);
}
