// This module has the "What if" page, which shows the simulated effects of losing a node or a resource.
import { count, el, row, sign, table, title } from "./dom.js";
import { ask, clusterVersion, state } from "./server.js";

// grouped shortens a list of resource names: if all members of a group or clone are listed, its name replaces them.
function grouped(names = []) {
  const left = new Set(names), out = [];
  for (const r of state.picture.rows) {
    if (r.parts.length === 0 || !r.parts.every((x) => left.has(x))) continue;
    r.parts.forEach((x) => left.delete(x));
    out.push(r.id);
  }
  return [...out, ...left];
}

const listed = 12;
const list = (names) => names.slice(0, listed).join(", ") + (names.length > listed ? ` and ${names.length - listed} more` : "");

// effects returns the lines that describe a simulated outcome, each as [level, title, text].
function effects(o) {
  const line = (level, head, names) => (names?.length ? [[level, head, list(grouped(names))]] : []);
  const byTarget = (level, head, moves = []) => [...Map.groupBy(moves, (m) => m.to.join(", "))].flatMap(([to, all]) => line(level, `${head} ${to}:`, all.map((m) => m.resource)));
  return [
    ...(o.quorum ? [] : [["bad", "Quorum is lost.", ""]]),
    ...line("bad", "Stops:", o.stops), ...line("bad", "Has no promoted instance:", o.demotes),
    ...byTarget("busy", "Is promoted on", o.promotes), ...byTarget("busy", "Moves to", o.moves),
    ...(o.stops || o.demotes ? [] : [["fine", "Nothing stops.", ""]]),
    ...line("warn", "Would not survive another loss:", o.unprotected),
  ];
}

export const outcome = (o) => (o ? effects(o).map(([level, head, text]) => el("p", {}, sign(level), " ", el("b", {}, head), " ", text)) :
  el("p", {}, "This scenario was not simulated, because the node or resource is not running now."));

// harm ranks the outcomes: those that stop something come first, and node losses before resource failures.
const harm = (o) => (o.stops || o.demotes || !o.quorum ? 8 : 0) + (o.failed ? 0 : 4) + (o.promotes ? 2 : 0) + (o.unprotected ? 1 : 0);

// scenarios has one row for all failures on a node that have the same effects.
const scenarios = (outcomes) => table(["If this happens", "Then"],
  [...Map.groupBy(outcomes, (o) => JSON.stringify([o.lost, o.on, effects(o)])).values()].map((all) => row(scenario(all), outcome(all[0]))), "halves");

function scenario(all) {
  const [o] = all, names = grouped(all.map((x) => x.failed));
  if (!o.failed) return el("b", {}, `${o.lost.join(" and ")} ${o.lost.length > 1 ? "are" : "is"} lost`);
  return `${names.length > 1 ? "One of " : all.length > 1 ? "A member of " : ""}${list(names)} fails permanently on ${o.on}`;
}

export const whatIf = {
  version: clusterVersion,
  load: () => ask("GET", "/failures"),
  draw: (r) => {
    const harmless = r.outcomes.filter((o) => harm(o) === 0);
    return [
      title("What if", r.stopping ? `Something stops in ${r.stopping} of ${r.outcomes.length} scenarios.` : `Nothing stops in any of ${r.outcomes.length} scenarios.`),
      r.pair && el("p", {}, r.pair),
      scenarios(r.outcomes.filter(harm).sort((a, b) => harm(b) - harm(a))),
      harmless.length > 0 && el("details", {}, el("summary", {}, `${count(harmless.length, "other failure")} would stop nothing`), scenarios(harmless)),
      r.waits?.map((w) => el("p", {}, `Without fencing, some resources cannot start elsewhere until ${w.bound} after the loss of ${w.node}. This affects ${list(grouped(w.resources))}.`))];
  },
};
