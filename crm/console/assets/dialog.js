// This module manages the page's single modal dialog, which shows details, previews and confirmations.
import { box, button, el, update } from "./dom.js";
import { clusterVersion, state } from "./server.js";

export const dialog = document.getElementById("detail");
let live = null; // the function that redraws the dialog's live part when the cluster changes

// open fills the dialog. drawLive, which may be null, is called again with each new overview; parts may include areas.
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
  if (!state.picture && live) dialog.close();
  else if (place) update(place, el("div", {}, state.silence && box("warn", "There is no contact with this node, so this information may be out of date."), live?.(state.picture)));
}

// minReloadInterval is the least time between two loads of an area, in milliseconds.
const minReloadInterval = 2000;
const reloads = new WeakMap(); // the function that brings an area up to date, by its element

// area returns a section that shows what draw makes of the result of load. Unless once is set, it is loaded again as the cluster changes.
export function area(label, load, draw, { once } = {}) {
  const place = el("section", { "aria-label": label, "aria-busy": "true" }, el("p", { class: "soft" }, "Loading…"));
  let loaded, notBefore = 0;
  async function reload() {
    if (loaded === clusterVersion() || Date.now() < notBefore) return;
    [loaded, notBefore] = [clusterVersion(), Infinity];
    update(place, el("div", {}, await Promise.resolve(load()).then(draw).catch((e) => box("warn", e.message))));
    place.removeAttribute("aria-busy");
    notBefore = Date.now() + minReloadInterval;
  }
  if (!once) reloads.set(place, reload);
  reload();
  return place;
}

setInterval(() => dialog.open && !state.silence && dialog.querySelectorAll("section").forEach((x) => reloads.get(x)?.()), 500);
addEventListener("redraw", () => dialog.open && follow());
dialog.addEventListener("click", (e) => { if ("close" in e.target.dataset) dialog.close(); });
