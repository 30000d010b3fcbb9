// This module manages the page's single modal dialog, which shows details, previews and confirmations.
import { box, button, el, update } from "./dom.js";
import { state } from "./server.js";

export const dialog = document.getElementById("detail");
let live = null; // the function that redraws the dialog's live part when the cluster changes

// open fills the dialog. drawLive, which may be null, is called again with each new overview; parts are drawn only once.
export function open(title, drawLive, ...parts) {
  live = drawLive;
  dialog.replaceChildren(...el("div", {},
    el("div", { class: "top" }, el("h2", { id: "detail-title" }, title), button("Close", { "data-close": true })),
    el("div", { class: "live" }), parts).childNodes);
  follow();
  if (dialog.open) dialog.querySelector("[data-close]").focus();
  else dialog.showModal();
}

function follow() {
  const place = dialog.querySelector(".live");
  if (!state.picture) dialog.close();
  else if (place) update(place, el("div", {}, state.silence && box("warn", "There is no contact with this node, so this information may be out of date."), live?.(state.picture)));
}

// area returns a section that shows "Loading…" until the promise question resolves, and then what draw makes of the result.
export function area(label, question, draw) {
  const place = el("section", { "aria-label": label, "aria-busy": "true" }, el("p", { class: "soft" }, "Loading…"));
  question.then(draw, (e) => box("warn", e.message)).then((content) => {
    place.replaceChildren(...el("div", {}, content).childNodes);
    place.removeAttribute("aria-busy");
  });
  return place;
}

addEventListener("redraw", () => dialog.open && follow());
dialog.addEventListener("click", (e) => { if ("close" in e.target.dataset) dialog.close(); });
