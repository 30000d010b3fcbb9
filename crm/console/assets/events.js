// This module has the page of events with its filters, and the short list that other pages show.
import { el, sign, title } from "./dom.js";
import { ask, clusterVersion } from "./server.js";
import { clock, day, local, now, when, zone } from "./time.js";

const mark = (e) => (e.problem?.until ? "fine" : e.problem?.severity === "critical" ? "bad" : e.warning ? "warn" : "");
const item = (e, time, text = e.text) => el("li", { class: mark(e) ? "is-" + mark(e) : null }, el("time", { class: "soft" }, time), el("span", {}, mark(e) && [sign(mark(e)), " "], text));

// brief lists a few events, showing only the summary of an open problem. none is the text to show if there are no events.
export const brief = (all, none) => all.length === 0 ? el("p", { class: "none" }, none) :
  el("ul", { class: "events brief" }, all.map((e) => item(e, when(e.time), e.problem && !e.problem.until ? e.problem.summary : e.text)));

const field = (text, control) => el("label", { class: "field" }, el("small", { class: "soft" }, text), control);
const choice = (name, value, all) => el("select", { name }, el("option", { value: "" }, "All"),
  [...new Set([...all, value].filter(Boolean))].map((x) => el("option", { selected: x === value }, x)));
const moment = (name, value = "") => el("input", { type: "datetime-local", name, value });

// query converts the filters for the server. "To 03:05" includes that whole minute, and "To 03:05:10" that whole second.
function query({ since, until, ...rest }) {
  const iso = (text, more) => new Date(+new Date(text) + more).toISOString();
  return new URLSearchParams({ ...rest, ...(since && { since: iso(since, 0) }), ...(until && { until: iso(until, until.length > 16 ? 999 : 59999) }) });
}

export const events = {
  drawsAtOnce: true,
  version: (filters) => JSON.stringify([clusterVersion(), filters]),
  load: async (filters) => ask("GET", "/events?" + query(filters)),
  draw: (got, p, filters) => [
    title("Events", "Newest first."),
    el("div", { class: "tools" },
      field(`From (${zone(now())})`, moment("since", filters.since)), field(`To (${zone(now())})`, moment("until", filters.until)),
      field("Node", choice("node", filters.node, p.nodes.map((n) => n.name))),
      field("Resource", choice("resource", filters.resource, p.rows.map((r) => r.id).sort())),
      el("label", {}, el("input", { type: "checkbox", name: "important", checked: Boolean(filters.important) }), " Only important events"),
      Object.keys(filters).length > 0 && el("a", { href: "#events", class: "last" }, "Clear the filters")),
    got && el("div", { class: "sheet" },
      got.events.length === 0 && el("p", { class: "none" }, "No event matches."),
      [...Map.groupBy(got.events, (e) => `${day(e.time)}, ${zone(e.time)}`)].map(([head, all]) => el("section", {},
        el("h2", { class: "day" }, head), el("ul", { class: "events" }, all.map((e) => item(e, clock(e.time))))))),
    got?.more && el("a", { href: "#events?" + new URLSearchParams({ ...filters, until: older(got.events) }) }, "Older events")],
};

// older returns the "until" filter for the next page. It repeats this page's last second, unless that fills the page.
function older(all) {
  const last = all.at(-1).time;
  return local(local(last) === local(all[0].time) ? new Date(last) - 1000 : last);
}
