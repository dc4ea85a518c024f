import { render } from "preact";
import { App } from "./app.js";

// A slash moves the focus to the view's search field, unless the user is typing. The down arrow moves on to the list.
addEventListener("keydown", (event) => {
  if (event.key === "ArrowDown" && (event.target as Element).matches("input[type=search]")) {
    event.preventDefault();
    document.querySelector<HTMLElement>("td a")?.focus();
  }
  if (event.key !== "/" || (event.target as Element).closest("input, textarea") !== null) return;
  const field = document.querySelector<HTMLInputElement>("input[type=search]");
  if (field === null) return;
  event.preventDefault();
  field.select();
});

render(<App />, document.body);
