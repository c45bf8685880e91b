// What a user sees of a team's page. These functions run in the browser.

/**
 * @typedef {object} View
 * @property {string} address the path and the query
 * @property {number} document differs after each page load
 * @property {string} [entry] identifies the entry of the history
 * @property {boolean} hasTurbo
 * @property {boolean} isErrorPage whether the browser shows its own error instead of a page
 * @property {boolean} isBusy whether the page loads, debounces, or shows that it waits for an answer
 * @property {number} errors how many notices of errors this document has shown
 * @property {string[]} away the ids of the parts that are not connected, and "offline" for that notice
 * @property {number} parts
 * @property {string[]} online
 * @property {string[]} cards such as "0 7 Seeds false": the column, the id, the title, and whether it is assigned
 * @property {string} sort the text of the link that changes the order
 * @property {string} pane the open card in the same form without its id, or else the pane's heading
 * @property {string[]} viewers
 * @property {number} options how many options the picker shows
 * @property {Record<string, string>} fields the typed texts, by the id of their form or card
 * @property {({ address: string, sameDocument: boolean } | null)[]} history the previous and the next entry
 */

// Must run before the page's own scripts.
export function prepare() {
  // Painting would take most of a walk's time.
  const sheet = new CSSStyleSheet();
  sheet.replaceSync("* { transition: none !important; caret-color: transparent }");
  document.adoptedStyleSheets = [sheet];
  // Nothing in the page shows that a debounce runs. The inner timer ends after that of the script.
  window.debounces = 0;
  addEventListener("input", ({ target }) => {
    if (!target.hasAttribute("phx-debounce")) return;
    window.debounces += 1;
    setTimeout(() => setTimeout(() => window.debounces -= 1, target.getAttribute("phx-debounce")));
  });
  window.errorsShown = 0;
  const isError = node => node.matches?.(".waxwing-notice[data-kind=error]");
  const seen = new WeakSet();
  new MutationObserver(records => {
    const added = records.flatMap(record => [...record.addedNodes]).flatMap(node => [node, ...node.children ?? []]);
    for (const notice of added.filter(isError)) {
      if (!seen.has(notice) && notice.checkVisibility()) window.errorsShown += 1;
      seen.add(notice);
    }
  }).observe(document, { childList: true, subtree: true });
}

/**
 * Returns the view as soon as it differs from the known one, or after half a second.
 * @returns {Promise<View>}
 */
export async function nextView(known) {
  const BUSY = ".phx-click-loading, .phx-submit-loading, .phx-change-loading, .htmx-request, [aria-busy=true]";
  const all = selector => [...document.querySelectorAll(selector)];
  const texts = selector => all(selector).map(it => it.textContent.trim());
  const addressOf = ({ pathname, search }) => pathname + search;
  const read = () => {
    const stage = all("#stages button").findIndex(it => it.ariaPressed === "true");
    const [title = ""] = texts("#pane h2");
    const entryAt = step => navigation.entries()[navigation.currentEntry?.index + step];
    return {
      address: addressOf(location),
      document: performance.timeOrigin,
      entry: navigation.currentEntry?.key,
      hasTurbo: "Turbo" in window,
      isErrorPage: location.protocol === "chrome-error:",
      isBusy: document.readyState !== "complete" || all(BUSY).length > 0 || window.debounces > 0 || Boolean(navigation.transition),
      errors: window.errorsShown ?? 0,
      away: all("[data-phx-session]:not(.phx-connected), .waxwing-notice[data-kind=offline]").map(it => it.id || "offline"),
      parts: all("[data-phx-session]").length,
      online: texts("#online li"),
      cards: all(".column").flatMap((column, stage) => [...column.querySelectorAll(".card")].map(card =>
        `${stage} ${card.id.slice("card-".length)} ${card.querySelector("a")?.textContent} ${card.querySelector(".muted")?.textContent !== ""}`)),
      sort: texts("#sort").join(),
      pane: stage < 0 ? title : `${stage} ${title} ${all("#assignee").length > 0}`,
      viewers: texts("#viewers li"),
      options: all(".picker button").length,
      fields: Object.fromEntries(all(":is(#new-card, #search, #ask, .card) input").map(it => [(it.closest(".card") ?? it.form).id, it.value])),
      history: [-1, 1].map(entryAt).map(it => it?.url ? { address: addressOf(new URL(it.url)), sameDocument: it.sameDocument } : null),
    };
  };
  const change = () => new Promise(resolve => {
    const observer = new MutationObserver(() => resolve(observer.disconnect()));
    observer.observe(document, { subtree: true, childList: true, attributes: true, characterData: true });
    // The address and the fields change without a mutation.
    setTimeout(() => resolve(observer.disconnect()), 200);
  });
  for (const end = performance.now() + 500; ; await change()) {
    const view = read();
    if (JSON.stringify(view) !== known || performance.now() > end) return view;
  }
}
