// This module draws the top of the first page: the incidents (related problems), worst first, and the cluster's current work.
import { button, count, el, sign } from "./dom.js";
import { redraw } from "./server.js";
import { age, when } from "./time.js";
import { actionButton } from "./actions.js";

// listed is how many problems and steps are shown without a click, so that the board stays visible.
const listed = 3;

export function summary(p) {
  const [worst, ...others] = p.incidents;
  return el("section", { class: "state is-" + p.level, "aria-label": "State of the cluster" },
    el("div", { class: "worst" },
      el("div", { class: "headline" }, el("h1", { role: "status" }, sign(p.level), " ", p.headline), worst ? since(worst) : el("span", { class: "soft" }, census(p))),
      worst ? causes(worst, p) : p.failover && el("p", {}, `Failover: ${p.failover}.`),
      p.farm && el("p", { class: "farm" }, p.farm + ".")),
    el("div", { class: "others" }, some(others.map((x) => folded(x, p)), "more problem")),
    work(p.work), notes(p));
}

const census = (p) => `${p.nodes.filter((n) => n.online).length} of ${count(p.nodes.length, "node")} online, ` +
  count(p.rows.filter((r) => !r.in).flatMap((r) => r.parts).length, "resource");

const since = (x) => x.since && el("span", { class: "soft since" }, `for ${age(x.since)}`, el("span", { class: "wide-only" }, `, since ${when(x.since)}`));

// some shows the first few items, and the others behind a click.
const some = (items, thing) => items.length <= listed + 1 ? items :
  [items.slice(0, listed), el("details", { "data-key": "more" }, el("summary", { class: "soft" }, count(items.length - listed, thing)), items.slice(listed))];

export const folded = (x, p, open) => el("details", { class: "problem", "data-key": x.id, open },
  el("summary", {}, el("span", {}, sign(x.level), " ", x.summary), since(x)), x.causes ? causes(x, p) : details(x, p));

// causes shows the root cause and the worst problem of an incident, and the others behind a click.
const causes = (incident, p) => incident.causes.map((id) => p.problems.find((x) => x.id === id))
  .map((x, i) => x.id === incident.id ? details(x, p) : el("div", { class: "cause" }, folded(x, p, i === 0)));

function details(x, p) {
  const about = p.rows.find((r) => r.id === x.subject) ?? p.rows.find((r) => r.parts.includes(x.subject));
  return el("div", { class: "details" },
    x.advice.sentences?.map((text) => el("p", {}, text)),
    x.advice.command && el("p", {}, el("b", {}, x.advice.place), " ", el("code", { class: "command" }, x.advice.command)),
    el("div", { class: "do" }, x.wish && actionButton(x.wish, { main: x.wish.do !== "confirm" }), about && button("Why?", { "data-resource": about.id, "data-why": true })));
}

const work = (w) => el("div", { class: "work" }, w.why && [
  el("p", {}, sign("busy"), " ", el("b", {}, "In progress."), " Cause: ", w.why),
  some([
    ...(w.waiting ?? []).map((x) => el("p", { class: "step" }, "Waiting for ", x)),
    ...(w.steps ?? []).map((s) => el("p", { class: "step" }, el("span", {}, s.text), el("span", { class: "soft" }, `for ${age(s.since)}, times out at ${when(s.until)}`))),
  ], "more step")]);

// dismissed returns the notes that the user has dismissed. The browser's local storage keeps the last 50.
const dismissed = () => JSON.parse(localStorage.getItem("dismissed") ?? "[]");

function notes(p) {
  const all = (p.notes ?? []).filter((x) => !dismissed().includes(x));
  const items = all.map((x) => el("p", { class: "note" }, el("span", {}, x), button("Dismiss", { class: "small", "data-dismiss": x })));
  return el("div", { class: "notes soft" }, all.length > 0 && p.problems.length > 0 ? el("details", {}, el("summary", {}, count(all.length, "note")), items) : items);
}

addEventListener("click", (e) => {
  const note = e.target.dataset?.dismiss;
  if (!note) return;
  localStorage.setItem("dismissed", JSON.stringify([...dismissed(), note].slice(-50)));
  redraw();
});
