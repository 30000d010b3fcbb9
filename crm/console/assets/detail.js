// This module shows the details and actions of one resource or node in the dialog.
import { box, button, el, row, sign, table } from "./dom.js";
import { ask, state } from "./server.js";
import { age, when } from "./time.js";
import { area, open } from "./dialog.js";
import { actionButton } from "./actions.js";
import { folded } from "./summary.js";
import { brief } from "./events.js";
import { outcome } from "./whatif.js";
import { statement } from "./configuration.js";

const get = (path, about) => ask("GET", path + "?" + new URLSearchParams(about));
const heading = (text, ...more) => el("div", { class: "heading" }, el("h3", {}, text), more);
const facts = (pairs) => el("dl", {}, pairs.filter(([, value]) => value).map(([name, value]) => [el("dt", { class: "soft" }, name), el("dd", {}, value)]));

const lastEvents = (about) => area("Latest events", () => get("/events", { ...about, last: 6 }), (got) =>
  [heading("Latest events", el("a", { href: "#events?" + new URLSearchParams(about) }, "All events")), brief(got.events, "None recorded.")]);

// openResource shows a resource, on one node if that is given. whyFirst puts the explanation of its placement first.
function openResource(resource, node, whyFirst) {
  const r = state.picture.rows.find((x) => x.id === resource);
  if (!r) return;
  const here = r.cells[state.picture.nodes.findIndex((n) => n.name === node)];
  const details = area("Details", () => get("/resource", { resource }), (d) => resourceDetails(d, state.picture.rows.find((x) => x.id === resource) ?? r));
  const reasons = area("Why", () => get("/explain", node ? { resource, node } : { resource }), why);
  open(resource + (node ? " on " + node : ""), (p) => resourceNow(p, resource, node),
    whyFirst || node ? [reasons, details] : [details, reasons], lastEvents({ resource }),
    here?.state && r.kind === "primitive" && el("div", { class: "do" }, button("What if it fails here?", { "data-what-if": true, "data-resource": resource, "data-node": node })));
}

function resourceNow(p, resource, node) {
  const r = p.rows.find((x) => x.id === resource);
  if (!r) return el("p", {}, "This resource is no longer configured.");
  const whole = p.rows.find((x) => !x.in && x.parts.includes(r.parts[0])) ?? r; // a member moves only with its group
  const targets = p.nodes.map((n, i) => ({ ...n, offer: whole.cells[i].offer })).filter((n) => n.offer && (!node || n.name === node));
  const moveButton = (n) => actionButton({ do: n.offer, resource: whole.id, node: n.name }, { caution: n.unready && "not ready" });
  const offers = (r.offers ?? []).filter((x) => !node || x === "cleanup" || x === "clear");
  const problems = p.problems.filter((x) => [x.subject, ...x.resources ?? []].some((id) => r.parts.includes(id)) || targets.some((n) => n.unready?.includes(x.id)));
  return [
    el("p", { class: "do" }, el("span", { class: "soft" }, r.agent || r.kind), r.state && el("small", { class: "tag is-" + r.level }, r.state),
      r.cells.map((c, i) => c.state && el("span", {}, sign(c.level), ` ${c.state} on ${p.nodes[i].name}`))),
    problems.map((x) => box(x.level, el("b", {}, x.summary), x.cause && el("p", {}, x.cause), x.remedy && el("p", {}, x.remedy))),
    el("div", { class: "do" },
      targets.filter((n) => !n.unready).map(moveButton),
      offers.map((x) => actionButton({ do: x, resource }, { main: ["cleanup", "start", "manage", "resume"].includes(x) })),
      targets.filter((n) => n.unready).map(moveButton))];
}

const infinity = 1000000;
const primitive = (instance) => instance.split(":")[0];

function resourceDetails(d, r) {
  const running = state.picture.nodes.filter((n, i) => r.cells[i].level === "fine" && d.started[n.name]);
  const failures = [...Map.groupBy([...d.fail_counts, ...d.failures], (f) => primitive(f.resource) + " on " + f.node)].map(([where, all]) => {
    const counted = all.find((f) => f.count), last = all.findLast((f) => f.operation);
    return row(where, counted ? [counted.count >= infinity ? "INFINITY" : counted.count, counted.threshold > 0 && counted.threshold < infinity && ` of ${counted.threshold}`] : "0",
      last && [`${last.operation}: ${last.result}`, last.time && el("span", { class: "soft" }, ` at ${when(last.time)}`), el("div", {}, last.reason)]);
  });
  return [
    heading("Details"),
    facts([["Description", d.description], ...running.map((n) => [`On ${n.name} since`, `${when(d.started[n.name])} (${age(d.started[n.name])})`]), ["Failures", !failures.length && "none"]]),
    failures.length > 0 && table(["Failed", "Fail count", "Last failure"], failures, "cards"),
    heading("Parameters and constraints"), el("div", { class: "sheet statements" }, d.configuration.map(statement))];
}

const found = (f) => `${f.resources.join(", ")} ${f.resources.length > 1 ? f.state.replace(/^is /, "are ").replace(/^has /, "have ") : f.state}`;

function why(answer) {
  const accounts = answer.accounts.map((a) => el("div", { class: "reasons" },
    el("p", {}, el("b", {}, a.resource, ": ", a.now.join(", ")), ". ", a.why, a.role_why && ". " + a.role_why),
    a.planned?.map((x) => el("p", {}, "Planned: " + x)),
    facts(a.nodes.map((n) => [n.node, [n.verdict, n.reasons?.filter((x) => !n.verdict.includes(x.text)).map((x) => el("div", { class: "soft" }, x.text))]]))));
  return [
    heading("Why"),
    answer.pair && box("warn", answer.pair),
    answer.findings?.map((f) => box("warn", el("b", {}, found(f)), f.causes.map((x) => el("p", {}, x)))) ?? answer.blocking?.map((x) => box("warn", x)),
    answer.suggestions?.map((s) => box("", el("p", {}, `To ${s.promoted ? "promote" : "run"} it on ${s.node}: ${s.text}`), el("code", {}, s.command))),
    answer.findings || accounts.length > 1 ? el("details", {}, el("summary", {}, "The scores on each node"), accounts) : accounts];
}

function openNode(node) {
  open("Node " + node, (p) => nodeNow(p, node),
    area("Details", () => get("/node", { node }), nodeDetails),
    area("What if", () => ask("GET", "/failures"), (r) => [heading("If this node is lost"), outcome(r.outcomes.find((o) => !o.failed && o.lost?.length === 1 && o.lost[0] === node))]),
    lastEvents({ node }));
}

function nodeNow(p, node) {
  const i = p.nodes.findIndex((n) => n.name === node), n = p.nodes[i];
  if (!n) return el("p", {}, "This node is no longer in the cluster.");
  const runs = p.rows.filter((r) => !r.in && r.cells[i].state).length;
  return [
    el("p", { class: "do" }, el("span", {}, sign(n.level), " ", n.state, n.as_of && ` at ${when(n.as_of)}`), p.dc === node && el("small", { class: "tag" }, "DC"),
      runs > 0 && el("a", { href: "#?" + new URLSearchParams({ on: node }) }, "Show its resources")),
    el("div", {}, p.problems.filter((x) => x.subject === node || x.seen_by === node).map((x) => folded(x, p, true))),
    el("div", { class: "do" }, actionButton({ do: n.standby ? "online" : "standby", node }, { main: n.standby }), actionButton({ do: n.maintenance ? "ready" : "maintenance", node }, { main: n.maintenance }))];
}

const fencingsShown = 5;

function nodeDetails({ kind, member: m, attributes, fencings, fencings_unknown: unknown }) {
  const fencing = (f) => ({
    time: f.completed ?? f.requested, warning: f.state !== "success" && !f.cancelled,
    text: `${f.action}: ${f.cancelled ? "cancelled" : f.state}${f.delegate ? ", by " + f.delegate : ""}${f.reason ? ": " + f.reason : ""}`,
  });
  const newest = (fencings ?? []).map(fencing).sort((a, b) => new Date(b.time) - new Date(a.time)).slice(0, fencingsShown);
  return [
    heading("Details"),
    facts([
      ["Kind", m ? `${m.witness ? "witness" : kind}, ${m.voter ? "has a vote" : "has no vote"}` : kind], ["Address", m?.address],
      ["Links", m?.links?.map((l) => `${l.address} ${l.state}`).join(", ")], ["Problem", m?.trouble], ["Release", m?.version],
      ["Certificate expires", m?.certificate_expires && when(m.certificate_expires)]]),
    Object.keys(attributes).length > 0 && [heading("Attributes"), facts(Object.entries(attributes))],
    heading("Fencing"), brief(newest, unknown ? "The fencing history cannot be read now: " + unknown : "No fencing is on record.")];
}

addEventListener("click", (e) => {
  const b = e.target.closest?.("button");
  const { resource, node, whatIf, why } = b?.dataset ?? {};
  if (whatIf !== undefined) b.parentNode.replaceWith(area("What if", () => ask("GET", "/failures"), (r) =>
    [heading("If the resource fails permanently on this node"), outcome(r.outcomes.find((o) => o.on === node && o.failed === resource))]));
  else if (resource) openResource(resource, node, why !== undefined);
  else if (node) openNode(node);
});
