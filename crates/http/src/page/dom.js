"use strict";
// Elements. Text always becomes a text node, so names of users can't become HTML.

const $ = id => document.getElementById(id);

// Properties without a value are left out. Children without a value are, too.
function element(make, name, properties, children) {
  const created = make(name);
  for (const [key, value] of Object.entries(properties ?? {})) {
    if (value !== undefined && value !== null && value !== false)
      created.setAttribute(key, value === true ? "" : value);
  }
  created.append(...children.flat(Infinity).filter(child => child || child === 0));
  return created;
}

const el = (name, properties, ...children) => element(name => document.createElement(name), name, properties, children);
const svg = (name, properties, ...children) =>
  element(name => document.createElementNS("http://www.w3.org/2000/svg", name), name, properties, children);

// A button for another job or session is another button: it must inherit neither a press nor the focus.
const isSameKind = (one, other) =>
  one.nodeName === other.nodeName && ["jobs", "session"].every(name => one.dataset?.[name] === other.dataset?.[name]);

// Changes `old` into `fresh`, and keeps equal nodes. So the focus, selected text and the scroll
// position stay while the figures change.
function morph(old, fresh) {
  for (const { name } of [...old.attributes]) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  const before = [...old.childNodes];
  const after = [...fresh.childNodes];
  after.forEach((node, at) => {
    const present = before[at];
    if (!present) old.append(node);
    else if (!isSameKind(present, node)) present.replaceWith(node);
    else if (node.nodeType !== Node.TEXT_NODE) morph(present, node);
    else if (present.data !== node.data) present.data = node.data;
  });
  before.slice(after.length).forEach(node => node.remove());
}

// Changes the content of an element of the document, and keeps its own attributes.
function show(id, ...children) {
  const old = $(id);
  const fresh = old.cloneNode(false);
  fresh.append(...children.flat(Infinity).filter(Boolean));
  morph(old, fresh);
}

// A name that a user has chosen. It may be written from right to left.
const named = text => el("bdi", {}, String(text));

// The first match counts, because most browsers also claim to be the later ones.
const BROWSERS = {
  Edge: /Edg\w*\/(\d+)/,
  Opera: /OPR\/(\d+)/,
  Firefox: /(?:Firefox|FxiOS)\/(\d+)/,
  Chrome: /(?:Chrome|CriOS)\/(\d+)/,
  Safari: /Version\/(\d+)/,
};
const SYSTEMS = { Android: /Android/, iOS: /iPhone|iPad/, Windows: /Windows/, macOS: /Mac OS/, Linux: /Linux/ };

// The name of a client program. That of a browser becomes short, such as Firefox 128 on Linux.
function program(name) {
  if (!name.includes("Mozilla/")) return named(name);
  const find = all => Object.entries(all).find(([, pattern]) => pattern.test(name)) ?? [];
  const [[browser, pattern], [system]] = [find(BROWSERS), find(SYSTEMS)];
  const short = browser ? `${browser} ${pattern.exec(name)[1]}` : "a browser";
  return el("span", { title: name }, short, system && ` on ${system}`);
}

// Names with commas between them. A line breaks between names, and inside one only if it is long.
const nameList = names => names.map((name, at) => [at > 0 && ", ", el("bdi", { class: "name" }, name)]);

// A sentence from a node. Names and commands are between backquotes, and become code.
function withCode(text) {
  const parts = String(text).split("`");
  if (parts.length % 2 === 0) return [text];
  return parts.map((part, at) => (at % 2 ? el("code", { dir: "auto" }, part) : part));
}

const SIGNS = {
  ok: ["All well", "M4.5 8.5l2.5 2.5 4.5-5.5"],
  info: ["Note", "M8 7.5v4M8 4.6v.2"],
  warning: ["Warning", "M8 4v5M8 11.4v.2"],
  error: ["Error", "M5.2 5.2l5.6 5.6M10.8 5.2l-5.6 5.6"],
};

// The sign of a level. Each level has its own shape and colour. `isNamed` is false if the text beside
// the sign says the same.
function sign(level, isNamed = true) {
  const [meaning, path] = SIGNS[level] ?? SIGNS.info;
  const label = isNamed ? { role: "img", "aria-label": meaning } : { "aria-hidden": "true" };
  return svg(
    "svg",
    { class: `sign ${level}`, viewBox: "0 0 16 16", ...label },
    svg("circle", { cx: 8, cy: 8, r: 7.5 }),
    svg("path", { d: path }),
  );
}

// The note below a list that lacks `left` rows. `isCut` if the node has left out rows, too.
function leftOut(left, isCut) {
  const more = left > 0 ? `at least ${plural(left, "more row")}` : "more rows";
  const text = isCut ? `This list is cut: it has ${more}.` : left > 0 && `and ${number(left)} more`;
  return text && el("p", { class: "note" }, text);
}

// A table that becomes a list of cards on phones. Roles keep it a table there for screen readers.
// `rows` has a list of cells for each row. A cell is a text, an element or a list of both.
function table(caption, heads, rows, left = 0, isCut = false) {
  const head = heads.map(text => el("th", { role: "columnheader", scope: "col" }, text));
  const body = rows.map(cells =>
    el(
      "tr",
      { role: "row" },
      cells.map((cell, at) =>
        el("td", { role: "cell", "data-head": heads[at], class: cell === "" ? "empty" : null }, el("div", {}, cell)),
      ),
    ),
  );
  return [
    el(
      "table",
      { role: "table", "aria-label": caption },
      el("thead", { role: "rowgroup" }, el("tr", { role: "row" }, head)),
      el("tbody", { role: "rowgroup" }, body),
    ),
    leftOut(left, isCut),
  ];
}
