// This is the main module. It handles sign-in, and draws the page that the URL selects from state.picture, the cluster's overview.
import { box, el, sign, update } from "./dom.js";
import { ask, state, Unanswered } from "./server.js";
import { hangUp, listen, silence } from "./contact.js";
import { board, reachable } from "./board.js";
import { whatIf } from "./whatif.js";
import { load } from "./load.js";
import { events } from "./events.js";
import { configuration, history } from "./configuration.js";
import { open } from "./dialog.js";
import "./detail.js";

const $ = (id) => document.getElementById(id);

// A page has draw(data, picture, filters). If it has load(filters), that fetches its data: when the page is opened, and again when
// its version() has changed. The filters are kept in the address, as in #events?node=a, so that a view can be passed on.
const pages = {
  "": ["Board", board],
  events: ["Events", events],
  failures: ["What if", whatIf],
  load: ["Load", load],
  configuration: ["Configuration", configuration],
  history: ["History", history],
};

function place() {
  const [name, query] = location.hash.slice(1).split("?");
  return { name: Object.hasOwn(pages, name) ? name : "", filters: Object.fromEntries(new URLSearchParams(query)) };
}

// minReloadInterval is the least time between two fetches of a page's data, in milliseconds.
const minReloadInterval = 2000;
let data = {}; // the open page's fetched value or error, and the version and time of its last request

async function fetchPage() {
  const { name, filters } = place(), [, page] = pages[name], mine = data, version = page.version?.(filters) ?? "";
  if (mine.page !== name || state.silence || document.hidden || mine.waiting || mine.version === version || Date.now() - mine.at < minReloadInterval) return;
  Object.assign(mine, { waiting: true, version, at: Date.now() });
  Object.assign(mine, await page.load(filters).then((value) => ({ value, error: null }), (e) => ({ error: e.message, version: null })), { waiting: false });
  if (mine === data) show(); // unless the user has opened another page in the meantime
}

function show() {
  const p = state.picture, { name, filters } = place(), [, page] = pages[name];
  if (data.page !== name) data = { page: name }; // a redraw can come before the event "hashchange"
  const [lost, notice] = state.silence ? silence() : [];
  document.body.classList.toggle("stale", Boolean(lost));
  $("contact").hidden = !lost;
  update($("contact"), el("div", {}, notice));
  document.title = lost ? `(?) ${lost}` : p ? `${p.level === "bad" ? "(!) " : ""}${p.cluster}: ${p.headline}` : "Systole";
  if (!p) return ["view", "pages", "about"].forEach((id) => $(id).replaceChildren());
  $("cluster").textContent = p.cluster;
  const directors = p.rows.some((r) => /:(ipvs|ldirectord)$/.test(r.agent ?? ""));
  update($("pages"), el("nav", {}, Object.entries(pages).filter(([to]) => to !== "load" || directors).map(([to, [text]]) =>
    el("a", { href: "#" + to, "aria-current": to === name && "page" }, text))));
  const drawn = data.value !== undefined || page.drawsAtOnce;
  update($("view"), el("div", {},
    el("div", { class: "above" },
      name && p.problems.length > 0 && el("a", { href: "#", class: "box " + p.level }, el("span", {}, sign(p.level), " ", p.headline)),
      data.error && !lost && box("warn", data.error)),
    el("div", { class: "page", "data-key": name }, drawn ? page.draw(data.value, p, filters) : !data.error && el("p", { class: "soft" }, "Loading…"))));
  reachable();
  if (!performance.getEntriesByName("board").length) performance.mark("board"); // records the time of the first drawing, for measurements
  update($("about"), el("p", {}, `This page shows the cluster as seen from node ${p.node}. ${p.dc ? `The DC is ${p.dc}.` : "There is no DC."} The configuration version is ${p.version}.` +
    (p.pair ? " " + p.pair : "") + (p.failover ? ` Failover: ${p.failover}.` : "") + (p.read_only ? " This account is read-only." : "")));
  fetchPage();
}

// filter stores a filter field of the open page in the URL.
function filter(field) {
  const { name, filters } = place();
  filters[field.name] = field.type === "checkbox" ? (field.checked ? "1" : "") : field.value;
  const query = String(new URLSearchParams(Object.entries(filters).filter(([, value]) => value)));
  window.history.replaceState(null, "", `#${name}${query && "?" + query}`);
  data.at = 0;
  show();
}

function signedIn(who) {
  state.token = who.token;
  $("who").textContent = who.name;
  $("sign-in").hidden = true;
  $("console").hidden = false;
  listen();
}

// signedOut shows the sign-in form, with the reason if the user has not asked for it.
function signedOut(reason = "") {
  $("sign-in-error").textContent = reason;
  hangUp();
  Object.assign(state, { token: "", picture: null, silence: null });
  data = {};
  show();
  $("detail").close();
  $("console").hidden = true;
  $("sign-in").hidden = false;
  $("sign-in").elements.name.focus();
}

async function begin() {
  try {
    signedIn(await ask("GET", "/session"));
  } catch (e) {
    if (e instanceof Unanswered) setTimeout(begin, 2000);
    else signedOut();
  }
}

$("sign-in").addEventListener("submit", async (e) => {
  e.preventDefault();
  const form = e.target, button = form.querySelector("button");
  button.disabled = true;
  $("sign-in-error").textContent = "";
  try {
    const who = await ask("POST", "/session", { name: form.elements.name.value, password: form.elements.password.value });
    form.reset();
    signedIn(who);
  } catch (err) {
    $("sign-in-error").textContent = err.message;
    form.elements.password.select();
  }
  button.disabled = false;
});

$("sign-out").addEventListener("click", async () => {
  try {
    await ask("DELETE", "/session", undefined, 3000);
    signedOut();
  } catch (e) {
    open("You are still signed in", null, box("bad", `${e.message} The session could not be ended; try again.`));
  }
});

document.querySelector(".skip").addEventListener("click", (e) => { e.preventDefault(); $("view").focus(); }); // following the link would change the URL's hash, which selects the page
$("view").addEventListener("input", (e) => filter(e.target));
addEventListener("keydown", (e) => {
  const search = document.querySelector("#view [type=search]");
  if (e.key !== "/" || !search || e.target.matches("input, select") || $("detail").open) return;
  e.preventDefault();
  search.focus();
});
addEventListener("hashchange", () => { data = {}; $("detail").close(); show(); $("view").focus({ preventScroll: true }); scrollTo(0, 0); });
addEventListener("redraw", show);
addEventListener("signed-out", () => state.token && signedOut("Your session has ended: it has expired, systoled was restarted, or the password was changed."));
setInterval(() => {
  const p = state.picture;
  if (state.silence || p?.problems.length || p?.work.steps) show(); // redraw, so that durations such as "for 5 s" advance
  else if (p) fetchPage();
}, 1000);
begin();
