// This module has the read-only configuration page, and the page with the history of its changes.
import { button, el, row, table, title } from "./dom.js";
import { ask, state } from "./server.js";
import { when } from "./time.js";
import { area, open } from "./dialog.js";
import { actionButton } from "./actions.js";

// statement shows an object in the language of crm configure, with its kind and its name highlighted.
export function statement(text) {
  const [, kind, name, rest] = text.match(/^(\S*)( \S+)?(.*)$/s);
  return el("pre", {}, el("span", { class: "busy" }, kind), el("b", {}, name), rest);
}

export const configuration = {
  version: () => state.picture.version,
  load: () => ask("GET", "/configuration"),
  draw: (all, p, { q = "" }) => {
    const found = all.filter((x) => q.toLowerCase().split(/\s+/).every((w) => x.toLowerCase().includes(w)));
    return [
      title("Configuration", `Version ${p.version}, in crm configure syntax. Secrets are masked.`),
      el("div", { class: "tools" }, el("input", { type: "search", name: "q", value: q, placeholder: "Search the configuration", "aria-label": "Search the configuration", autocapitalize: "none" })),
      el("div", { class: "sheet statements" }, found.length ? found.map(statement) : el("p", { class: "none" }, "Nothing matches."))];
  },
};

export const history = {
  version: () => state.picture.version,
  load: () => ask("GET", "/history"),
  draw: (all) => [title("History", "Configuration changes, newest first. A rollback is recorded as a new change."),
    table(["Version", "Time", "Who", "What", ""], all.map((c, i) => row(c.version, when(c.time), c.user,
      [c.what, el("div", { class: c.what ? "soft" : null }, c.origin, c.comment && c.comment !== "patch" && `: ${c.comment}`)],
      (i > 0 || all[1]) && button("Details", { class: "small", "data-version": c.version, "data-before": all[i + 1]?.version, "data-past": i > 0 }))), "cards")],
};

addEventListener("click", (e) => {
  const { version, before, past } = e.target.dataset ?? {};
  if (!version) return;
  open("Version " + version, () => el("div", { class: "do" }, past !== undefined && actionButton({ do: "rollback", version })),
    before && area("Changes", () => ask("GET", "/diff?" + new URLSearchParams({ from: before, to: version })), (d) =>
      el("pre", { class: "diff" }, d.lines.map((x) => [el("span", { class: { "+": "new", "-": "gone" }[x[0]] }, x), "\n"])), { once: true }));
});
