import { render } from "preact";
import { App } from "./app.js";

// A slash moves the focus to the view's search field, unless the user is typing.
addEventListener("keydown", (event) => {
  if (event.key !== "/" || (event.target as Element).closest("input, textarea") !== null) return;
  const field = document.querySelector<HTMLInputElement>("input[type=search]");
  if (field === null) return;
  event.preventDefault();
  field.select();
});

render(<App />, document.body);
