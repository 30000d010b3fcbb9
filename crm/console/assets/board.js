// The first page: the problems, the board of resources by nodes, and the latest events.
import { button, count, el, sign } from "./dom.js";
import { ask, clusterVersion, redraw, state } from "./server.js";
import { age, now } from "./time.js";
import { summary } from "./summary.js";
import { brief } from "./events.js";

const manyRows = 30; // with more rows, even groups without a label (an address or systemd unit) start folded
const fewNodes = 4; // up to this many nodes leave room for the events beside the board
const manyNodes = 6; // with more, the board scrolls sideways

export const board = {
  drawsAtOnce: true,
  version: clusterVersion,
  load: async () => (state.picture.nodes.length > fewNodes ? null : ask("GET", "/events?last=10&since=" + new Date(now() - 86400000).toISOString())),
  draw: (latest, p, filters) => [
    summary(p),
    el("div", { class: p.nodes.length <= fewNodes ? "beside" : null },
      el("section", { class: "page", "aria-label": "Resources" }, resources(p, filters)),
      p.nodes.length <= fewNodes && el("aside", { "aria-label": "Latest events" },
        el("div", { class: "tools" }, el("h2", {}, "Latest events"), el("a", { href: "#events" }, "All events")),
        el("div", { class: "sheet" }, latest && brief(latest.events, "Nothing has happened in the last 24 hours."))))],
};

const chosen = new Map(); // true or false for each group that the user has folded or unfolded

const hasProblem = (r) => r.level === "bad" || r.level === "warn" || r.cells.some((c) => c.level === "bad");

// foldsAtFirst reports whether a group starts folded. It does not if that would hide a member's outage or state.
function foldsAtFirst(r, members, p) {
  const causes = p.problems.filter((x) => r.parts.includes(x.subject));
  if (!r.label) return p.rows.length > manyRows && causes.length === 0;
  return !causes.some((x) => x.level === "bad") && (Boolean(r.state) || !members.some((m) => m.state));
}

// visible returns the rows that match the search and the filter, each with its depth and whether its members are folded.
function visible(p, { q = "", problems, on }) {
  const words = q.toLowerCase().split(/\s+/).filter(Boolean), filtered = words.length > 0 || problems || on;
  const isOnNode = (r) => !on || r.cells[p.nodes.findIndex((n) => n.name === on)]?.state;
  const members = Map.groupBy(p.rows, (r) => r.in ?? "");
  const below = (id, path) => (members.get(id) ?? []).flatMap((r) => {
    const text = [...path, r.id, r.name, r.agent, r.label, r.state, ...(members.has(r.id) ? [] : r.parts), ...r.cells.map((c, i) => c.state && `${p.nodes[i].name} ${c.state}`)].join(" ").toLowerCase();
    const inside = below(r.id, [...path, r.id]);
    if (inside.length === 0 && !(words.every((w) => text.includes(w)) && (!problems || hasProblem(r)) && isOnNode(r))) return [];
    const folded = !filtered && (chosen.get(r.id) ?? foldsAtFirst(r, inside, p));
    return [{ ...r, depth: path.length, folded, foldable: !filtered && inside.length > 0 }, ...(folded ? [] : inside)];
  });
  return below("", []);
}

function resources(p, filters) {
  const rows = visible(p, filters), groups = rows.filter((r) => r.foldable), allFolded = groups.every((r) => r.folded);
  return [
    el("div", { class: "tools" },
      el("input", { type: "search", name: "q", value: filters.q ?? "", placeholder: "Search", "aria-label": "Search by name, agent, node or state", autocapitalize: "none" }),
      el("label", {}, el("input", { type: "checkbox", name: "problems", checked: Boolean(filters.problems) }), " Only problems"),
      filters.on && el("a", { href: "#" }, `Only those on ${filters.on}; show all`),
      groups.length > 0 && button(allFolded ? "Expand all" : "Collapse all", { class: "small last", "data-fold-all": String(!allFolded) })),
    el("div", { class: p.nodes.length > manyNodes ? "sheet scroll" : "sheet" }, grid(p, rows),
      rows.length === 0 && el("p", { class: "none" }, p.rows.length === 0 ? ["No resources are configured. Use ", el("code", {}, "crm configure"), " to create one."] :
        filters.q || filters.on ? "No resource matches." : "No resource has a problem."))];
}

const grid = (p, rows) => el("table", { class: "board", role: "grid", "aria-label": "Resources by node" },
  el("thead", {}, el("tr", {},
    el("th", { scope: "col", class: "soft" }, "Service"),
    p.nodes.map((n) => el("th", { scope: "col", class: "is-" + n.level }, cell({ "data-node": n.name }, el("b", {}, n.name), " ",
      el("small", { class: n.level }, sign(n.level), " ", n.state, n.as_of && ` ${age(n.as_of).replaceAll(" ", "\u00a0")}\u00a0ago`)))))),
  el("tbody", {}, rows.map((r) => row(r, p.nodes))));

function row(r, nodes) {
  const kind = r.label || r.agent?.split(":").pop() || (r.folded ? `${r.kind} of ${r.parts.length}` : r.kind);
  return el("tr", { class: `depth${Math.min(r.depth, 2)} is-${r.level}`, "data-key": r.id },
    el("th", { scope: "row" }, el("div", {},
      r.foldable ? button(r.folded ? "▸" : "▾", { class: "fold", tabindex: "-1", "data-fold": r.id, "aria-expanded": String(!r.folded), "aria-label": `${count(r.parts.length, "member")} of ${r.id}` }) : el("span", { class: "fold" }),
      cell({ "data-resource": r.id }, el("span", { class: "name" }, r.name), " ", el("small", { class: "soft" }, kind), " ",
        r.state && el("small", { class: "tag is-" + r.level }, r.state)))),
    r.cells.map((c, i) => el("td", { class: c.level ? "is-" + c.level : null },
      cell({ "data-resource": r.id, "data-node": nodes[i].name, "aria-label": `${r.name} on ${nodes[i].name}: ${c.state ?? "not here"}` },
        c.state && el("span", { class: "pill " + c.state }, sign(c.level), " " + c.state + ("lag" in c ? `, ${c.lag}\u00a0s behind` : ""))))));
}

// The arrow keys move between the cells of the board; Tab skips the whole board.
const cell = (attributes, ...children) => el("button", { ...attributes, class: "cell", tabindex: "-1" }, ...children);

// reachable makes the cell that last had the focus the board's only Tab stop.
export function reachable() {
  if (!document.querySelector('.cell[tabindex="0"]')) (document.querySelector("tbody .cell") ?? document.querySelector(".cell"))?.setAttribute("tabindex", "0");
}

function fold(ids, folded) {
  ids.forEach((id) => chosen.set(id, folded));
  redraw();
}

addEventListener("click", (e) => {
  const { fold: one, foldAll } = e.target.dataset ?? {};
  if (one) fold([one], e.target.ariaExpanded === "true");
  else if (foldAll) fold(state.picture.rows.map((r) => r.id), foldAll === "true");
});

addEventListener("keydown", (e) => {
  const at = e.target.closest?.(".cell");
  if (!at || e.ctrlKey || e.altKey || e.metaKey) return;
  if (e.key === "+" || e.key === "-") return fold([at.dataset.resource], e.key === "-");
  const step = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1], Home: [0, -99], End: [0, 99] }[e.key];
  if (!step) return;
  e.preventDefault();
  const rows = [...at.closest("table").rows].map((r) => [...r.cells].map((c) => c.querySelector(".cell")));
  const y = rows.findIndex((r) => r.includes(at));
  const x = rows[y].indexOf(at);
  const row = rows[Math.min(Math.max(y + step[0], 0), rows.length - 1)];
  const next = row[Math.min(Math.max(x + step[1], 0), row.length - 1)] ?? row[1]; // the header row's first cell has no button
  if (!next) return;
  at.tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
});
