"""The inline script before /v1/live.js. The package for Node.js has the same one.

While the script is missing, it shows the offline notice, loads the script again after growing
pauses, and reports a click or submit as failed. Its text is constant, so that a policy can allow it
by its hash. It splits the name of a part's attribute, because tests look for that name in pages.
"""

import re

_SOURCE = r"""
if (!window.liveSocket && !window.waxwingLoader) {
  const d = document, { nonce } = d.currentScript, shown = {};
  const make = (tag, members) => Object.assign(d.createElement(tag), members);
  const area = make('div', { id: 'waxwing-loader', popover: 'manual' });
  let failures = 0, seconds = 0, retry, expiry;
  const show = (kind, text) => {
    const { texts, notices } = window.waxwing ?? {};
    if (!text || notices === false) shown[kind] = shown[kind]?.remove();
    else (shown[kind] ??= area.appendChild(make('p', { className: 'waxwing-notice',
      role: 'alert', textContent: texts?.[kind] ?? text }))).dataset.kind = kind;
    if (!area.firstChild) area.remove();
    else if (!area.isConnected) d.documentElement.appendChild(area).showPopover?.();
  };
  window.waxwingLoader = setInterval(() => {
    if (window.liveSocket) clearInterval(window.waxwingLoader);
    const isDown = !window.liveSocket && (failures || ++seconds > 4);
    const hasPart = d.querySelector('[data-phx-' + 'session]');
    show('offline', isDown && hasPart && 'Connection lost. Reconnecting\u2026');
  }, 1000);
  addEventListener('error', ({ target: { src } }) => {
    if (window.liveSocket || !src?.endsWith?.('/v1/live.js')) return;
    const again = make('script', { nonce, src, onerror: () => again.remove() });
    const pause = Math.min(2 ** failures++, 7) * (600 + 800 * Math.random());
    clearTimeout(retry);
    retry = setTimeout(() => d.head.append(again), pause);
  }, true);
  const own = { click: '[phx-click],[data-waxwing-open]', submit: '[phx-submit][method=dialog]' };
  for (const kind in own) addEventListener(kind, (event) => {
    if (window.liveSocket || !event.target.closest?.(own[kind])) return show('error');
    if (kind === 'submit') event.preventDefault();
    const detail = { reason: 'connection_lost', message: 'That did not work. Please try again.' };
    show('error', detail.message);
    clearTimeout(expiry);
    expiry = setTimeout(show, 8000, 'error');
    dispatchEvent(new CustomEvent('phx:waxwing:error', { detail }));
  }, true);
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(':where(#waxwing-loader){inset:auto 0 1rem;border:0;background:none;' +
    'pointer-events:none}:where(#waxwing-loader p){padding:.6rem 1rem;border-radius:.4rem;' +
    'font:1rem/1.4 system-ui;color:#fff;background:#334155}');
  d.adoptedStyleSheets = [sheet, ...d.adoptedStyleSheets];
}
"""
LOADER = re.sub(r"\n *", "", _SOURCE)
