// The page of the load balancers.
import { el, row, sign, table, title } from "./dom.js";
import { ask } from "./server.js";
import { when } from "./time.js";

// service draws one virtual service of an active IPVS director, with its real servers.
const service = (node, v) => [
  el("div", {}, el("h2", {}, !v.quorum && [sign("bad"), " "], v.service),
    el("p", { class: "soft" }, `Balanced by ${node} (${v.scheduler}). The servers that are up have a total weight of ${v.alive}, ${v.quorum ? "and" : "but"} quorum requires ${v.needed}.` +
      (v.sorry ? ` The sorry server ${v.sorry} is handling requests.` : "") + (v.panic ? " Too many servers are down, so health checks are being ignored." : ""))),
  table(["Real server", "Checks", "Weight", "Connections"], (v.servers ?? []).map((s) => row(
    [s.server, s.node && el("div", { class: "soft" }, s.node)],
    [s.state !== "up" && [sign(s.state === "down" ? "bad" : "warn"), " "], s.state, s.since && ` since ${when(s.since)}`, s.state !== "up" && s.reason && el("div", {}, s.reason)],
    [`${s.weight} of ${s.configured}`, s.drained && el("div", { class: "soft" }, `drained by the ${s.drained}`)], s.active)))];

// remarks returns the notes on one node's directors: errors, problems, and those on standby.
const remarks = (n) => [
  n.error && [sign("warn"), ` The status of the directors on ${n.node} is unknown: ${n.error}`],
  ...(n.silent ?? []).map((d) => [sign("bad"), ` ${d.resource} on ${n.node} is not responding: ${d.why}`]),
  ...n.directors.filter((d) => d.problem).map((d) => [sign("bad"), ` ${d.resource} on ${n.node}: ${d.problem}`]),
  ...n.directors.filter((d) => d.role !== "active").map((d) => `${d.resource} is on standby on ${n.node}.`),
].filter(Boolean);

export const load = {
  load: async () => {
    const [weights, nodes] = await Promise.all([ask("GET", "/load"), ask("GET", "/directors").catch((e) => e)]);
    return { weights, nodes: Array.isArray(nodes) ? nodes : [], problem: nodes.message };
  },
  version: () => Math.floor(Date.now() / 3000), // reload every 3 s: checks and connections change without a commit
  draw: (got) => [title("Load balancing", "The state of the real servers, as reported by the directors."),
    got.problem && el("p", { class: "box warn" }, got.problem),
    got.nodes.map((n) => n.directors.filter((d) => d.role === "active").map((d) => (d.services ?? []).map((v) => service(n.node, v)))),
    el("ul", {}, got.nodes.flatMap(remarks).map((r) => el("li", {}, r))),
    el("h2", {}, "Target load for each node"),
    table(["Node", "Load", "Reason"], got.weights.map((w) => row(w.node, w.drain ? [sign("warn"), " no new connections"] : w.set ? `weight ${w.number}` : "its configured weight", w.why ?? "")))],
};
