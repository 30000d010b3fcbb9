// This module creates and updates DOM elements. Text is always inserted as text, and never parsed as markup.

// el makes an element: attributes as an object (false and null are left out), then children.
export function el(tag, attributes = {}, ...children) {
  const e = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== false && value != null) e.setAttribute(name, value === true ? "" : value);
  }
  e.append(...children.flat(Infinity).filter((c) => c !== null && c !== undefined && c !== false && c !== "").map(String_));
  return e;
}

const String_ = (c) => (c instanceof Node ? c : String(c));

// Each level has its own sign, so that no information depends on colour alone.
const signs = { fine: "●", off: "○", old: "◌", busy: "◐", warn: "▲", bad: "✖" };
export const sign = (level) => el("span", { class: "sign " + level, "aria-hidden": "true" }, signs[level] ?? "");

export const button = (text, attributes) => el("button", { type: "button", ...attributes }, text);
export const box = (level, ...children) => el("div", { class: "box " + level }, ...children);
export const title = (text, more) => el("div", {}, el("h1", {}, text), more && el("p", { class: "soft" }, more));
export const count = (n, thing) => `${n} ${thing}${n === 1 ? "" : "s"}`;

export const table = (heads, rows, more = "") => el("div", { class: "sheet" }, el("table", { class: ("plain " + more).trim() },
  el("thead", {}, el("tr", {}, heads.map((h) => el("th", { scope: "col" }, h)))),
  el("tbody", {}, rows)));
export const row = (...cells) => el("tr", {}, cells.map((c) => el("td", {}, c)));

// userAttributes change as the user works with the page. They are set when an element is created, and never updated.
const userAttributes = ["tabindex", "open"];

// update changes the children of old to match those of fresh. It reuses matching elements, so that the focus, the text selection
// and a click in progress survive a redraw.
export function update(old, fresh) {
  const next = [...fresh.childNodes];
  const now = [...old.childNodes];
  next.forEach((n, i) => {
    const o = now[i];
    if (!o) old.append(n);
    else if (o.nodeName !== n.nodeName || (o.dataset?.key ?? "") !== (n.dataset?.key ?? "")) o.replaceWith(n);
    else if (n.nodeType === Node.TEXT_NODE) {
      if (o.data !== n.data) o.data = n.data;
    } else {
      for (const a of [...o.attributes]) if (!n.hasAttribute(a.name) && !userAttributes.includes(a.name)) o.removeAttribute(a.name);
      for (const a of n.attributes) if (o.getAttribute(a.name) !== a.value && !userAttributes.includes(a.name)) o.setAttribute(a.name, a.value);
      update(o, n);
      if (!n.matches("input, select") || o === document.activeElement) return;
      for (const property of ["value", "checked"]) if (o[property] !== n[property]) o[property] = n[property];
    }
  });
  now.slice(next.length).forEach((o) => o.remove());
}
