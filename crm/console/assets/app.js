// The frame of the console: who is signed in, the live stream, and the pages.
import { el, update } from "./dom.js";
import { ask, state } from "./server.js";
import { board, arrows, reachable } from "./board.js";
import { failures, load, events, history } from "./pages.js";

const $ = (id) => document.getElementById(id);

const pages = {
  "": ["Board", { draw: (_, p) => board(p) }],
  failures: ["What if", failures],
  load: ["Load", load],
  events: ["Events", events],
  history: ["History", history],
};
const hash = () => (Object.hasOwn(pages, location.hash.slice(1)) ? location.hash.slice(1) : "");

let data = null; // of the open page, if it has some

// fetchPage fetches what the open page shows.
async function fetchPage() {
  const at = hash(), [, page] = pages[at];
  if (!page.load) return;
  const got = await page.load().then((x) => ({ x }), (e) => ({ error: e.message }));
  if (at !== hash()) return;
  data = got;
  show();
}

function show() {
  const p = state.picture;
  if (!p) return;
  const [title, page] = pages[hash()];
  document.title = (p.level === "bad" ? "(!) " : "") + p.cluster + ": " + p.headline;
  $("cluster").textContent = p.cluster;
  const directors = p.rows.some((r) => /:(ipvs|ldirectord)$/.test(r.agent ?? ""));
  update($("pages"), el("nav", {}, Object.entries(pages).filter(([to]) => to !== "load" || directors).map(([to, [name]]) =>
    el("a", { href: "#" + to, "aria-current": name === title && "page" }, name))));
  if (page.load && !data) $("view").replaceChildren(el("p", { class: "soft" }, "…"));
  else if (data?.error) $("view").replaceChildren(el("p", { class: "box warn" }, data.error));
  else update($("view"), el("div", {}, page.load && p.level === "bad" && el("p", { class: "box bad" }, el("a", { href: "#" }, p.headline)), page.draw(data?.x, p)));
  reachable();
  if (!performance.getEntriesByName("board").length) performance.mark("board"); // for who measures how long people wait
  update($("about"), el("p", {}, el("span", {}, `Seen by node ${p.node}. ${p.dc ? "Node " + p.dc + " decides." : "No node decides now."} Configuration ${p.version}.` +
    (p.pair ? " " + p.pair : "") + (p.read_only ? " This account looks on and changes nothing." : ""))));
}

let stream = null;
function listen() {
  stream?.close();
  stream = new EventSource("/live");
  stream.addEventListener("now", (e) => { state.skew = new Date(JSON.parse(e.data)) - Date.now(); });
  stream.addEventListener("picture", (e) => { contact(""); state.picture = JSON.parse(e.data); show(); if (pages[hash()][1].live || !data) fetchPage(); });
  stream.addEventListener("lost", (e) => contact("systoled does not answer on this node: " + JSON.parse(e.data).error));
  stream.onerror = () => {
    contact("No contact with this node. What you see may be old; another node shows the same console.");
    if (stream.readyState === EventSource.CLOSED) setTimeout(begin, 2000);
  };
}

function contact(text) {
  $("contact").hidden = !text;
  if ($("contact").textContent !== text) $("contact").textContent = text;
}

function signedIn(who) {
  state.token = who.token;
  $("who").textContent = who.name;
  $("sign-in").hidden = true;
  $("console").hidden = false;
  listen();
}

function signedOut() {
  stream?.close();
  state.token = "";
  state.picture = null;
  $("detail").close();
  $("view").replaceChildren();
  $("console").hidden = true;
  $("sign-in").hidden = false;
  $("sign-in").elements.name.focus();
}

async function begin() {
  try {
    signedIn(await ask("GET", "/session"));
  } catch (e) {
    if (e instanceof TypeError) setTimeout(begin, 2000); // the node does not answer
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
    $("sign-in-error").textContent = err instanceof TypeError ? "This node does not answer." : err.message;
    form.elements.password.select();
  }
  button.disabled = false;
});

$("sign-out").addEventListener("click", async () => {
  await ask("DELETE", "/session").catch(() => {});
  signedOut();
});

addEventListener("hashchange", () => { data = null; show(); fetchPage(); $("view").focus(); });
addEventListener("keydown", arrows);
addEventListener("signed-out", signedOut);
let fetched = 0; // when a page that asks by the clock did so
setInterval(() => {
  const every = pages[hash()][1].every;
  if (!every || !state.picture || document.hidden || Date.now() - fetched < every) return;
  fetched = Date.now();
  fetchPage();
}, 1000);
setInterval(() => { if (state.picture?.work.steps) show(); }, 1000); // the time that is left
begin();
