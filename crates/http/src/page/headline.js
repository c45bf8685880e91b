// The state of the cluster in one sentence.

// The last text that screen readers have read, without its numbers.
let announced = "";

// The title of the tab has the sentence, too.
function showHeadline(level, text, next, more = []) {
  $("headline").className = level;
  show(
    "headline",
    sign(level),
    el(
      "div",
      {},
      el("p", { class: "sentence" }, withCode(text)),
      next && el("p", { class: "next" }, withCode(next)),
      more,
    ),
  );
  // If all is well, the title has no numbers, because they change all the time.
  const title = level === "ok" ? text.split(":")[0] : `${(SIGNS[level] ?? SIGNS.info)[0]}: ${text}`;
  document.title = pageState.latest ? `${title} - ${pageState.latest.cluster}` : title;
  const colour = { ok: "#16a34a", warning: "#d97706", error: "#dc2626" }[level] ?? "#78716c";
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><circle cx="8" cy="8" r="7" fill="${colour}"/></svg>`;
  const href = `data:image/svg+xml,${encodeURIComponent(icon)}`;
  const link = document.querySelector("link[rel=icon]");
  if (link.href !== href) link.href = href;
  const withoutNumbers = text.replace(/[\d.,]+/g, "");
  if (announced !== withoutNumbers) announce(text);
  announced = withoutNumbers;
}

// Lets screen readers read a sentence.
const announce = text => {
  $("announcement").textContent = text;
};

// The address of this page on another node, if it can be there.
const pageOf = node =>
  node.http &&
  !node.me &&
  node.state !== "down" &&
  `${location.protocol}//${node.http}/${addressWith({ dev: directoryState.latest && devToken.text })}`;
