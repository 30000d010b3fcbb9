// This module reads the live stream, and shows a notice when it ends. A machine that loses power closes no connection,
// so only the missing heartbeats show that it is gone.
import { el } from "./dom.js";
import { ask, redraw, state, Unanswered } from "./server.js";
import { age, now, when } from "./time.js";

// The server sends a heartbeat every second, and may wait two more for a DC that has just been lost.
const silentAfter = 4000;
// A stream may only be slow, so it gets more time before a new one is opened.
const brokenAfter = 10000;
const retryAfter = 2000;

let stream = null, timer = 0;
let fresh = null; // when state.picture, the cluster's overview, was last known to be current

// set records why the picture is stale: {} for no heartbeat, {why} or {why, refused} for a server error; null if it is current.
function set(reason) {
  const changed = reason || state.silence;
  if (!reason) fresh = now();
  state.silence = reason && { since: (fresh ??= now()), ...reason };
  if (changed) redraw();
}

function after(time, f) {
  clearTimeout(timer);
  timer = setTimeout(f, time);
}

const awaitBeat = () => after(silentAfter, () => { set({}); after(brokenAfter, broken); });

function broken() {
  hangUp();
  set({});
  after(retryAfter, retry);
}

// retry first asks for the session, because a stream does not say why it was refused.
async function retry() {
  try {
    await ask("GET", "/session", undefined, 2 * silentAfter);
    if (state.token) listen();
  } catch (e) {
    if (e instanceof Unanswered) after(retryAfter, retry);
    else dispatchEvent(new Event("signed-out"));
  }
}

export function listen() {
  hangUp();
  stream = new EventSource("/live");
  const on = (name, f) => stream.addEventListener(name, (e) => f(JSON.parse(e.data)));
  let reason; // the argument for set, from the last message that was not a heartbeat; undefined until there is one
  on("beat", (b) => {
    awaitBeat();
    Object.assign(state, { skew: new Date(b.now) - Date.now(), index: b.index });
    if (reason !== undefined) set(reason);
  });
  on("picture", (picture) => { state.picture = picture; set((reason = null)); redraw(); });
  on("lost", (why) => set((reason = { why })));
  on("refused", (why) => { state.picture = null; set((reason = { why, refused: true })); });
  stream.onerror = broken;
  awaitBeat();
}

export function hangUp() {
  stream?.close();
  clearTimeout(timer);
}

// consoleOf guesses the address of another node's console: it has the same domain if this node was reached by its name.
function consoleOf(node) {
  const url = new URL(location.href), [first, ...domain] = url.hostname.split(".");
  if (first === state.picture.node.toLowerCase()) url.hostname = [node.name, ...domain].join(".");
  else url.hostname = node.host.includes(":") ? `[${node.host}]` : node.host;
  url.port = node.port;
  return url;
}

// silence returns the headline and the notice to show while there is no contact with the server.
export function silence() {
  const { since, why, refused } = state.silence, p = state.picture;
  if (refused) {
    const headline = "This account is not allowed to view the cluster";
    return [headline, [el("h1", { role: "alert" }, headline), el("p", {}, why), el("p", {}, "An administrator can assign a role to the account with ", el("code", {}, "crm configure acl_target"), ".")]];
  }
  const headline = `No contact with ${p?.node ?? "this node"} since ${when(since)}`;
  const others = p?.nodes.filter((n) => n.host && n.port && n.name !== p.node) ?? [];
  return [headline, [
    el("h1", { role: "alert" }, headline),
    el("p", {}, p && `What you see below is ${age(since)} old. `, why ? `The machine is reachable, but systoled is not responding: ${why}` : "The node may be down or unreachable. This page will keep trying to reconnect."),
    others.length > 0 && el("div", { class: "do" }, "Try the console of ", others.map((n) => el("a", { href: consoleOf(n) }, n.name)))]];
}
