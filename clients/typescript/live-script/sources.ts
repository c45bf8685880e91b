// Finds the address that has rendered a part. A renewal requests it again.

export interface Source {
  address: string;
  headers?: Record<string, string>;
  /** Nothing has named the address, so it is that of the page. */
  isGuess?: boolean;
}

/** What htmx 2 and htmx 4 report of a response. */
interface HtmxDetail {
  xhr?: XMLHttpRequest;
  serverResponse?: string;
  requestConfig?: { verb: string; path: string };
  ctx?: { text?: string; request?: { method?: string }; response?: { raw?: Response } };
}

/** The application sets this attribute on a part, or on an element around it. */
export const SOURCE = 'data-waxwing-source';
/** The script's own note on a part. Unlike a property, it survives a cache of pages. */
const NOTED = 'data-waxwing-from';
const RESPONSES_MAX = 8;

/** The last responses with parts that htmx has received, the newest first. */
const responses: { html: string; address: string }[] = [];

export function startSources(): void {
  for (const name of ['htmx:beforeSwap', 'htmx:before:swap']) {
    addEventListener(name, (event) => noteResponse((event as CustomEvent<HtmxDetail | null>).detail ?? {}), true);
  }
}

/** The script can repeat only a GET, which a redirect also ends with. */
function noteResponse({ xhr, serverResponse, requestConfig, ctx }: HtmxDetail): void {
  const html = serverResponse ?? ctx?.text;
  const address = xhr?.responseURL ?? ctx?.response?.raw?.url;
  if (!address || !html?.includes('data-phx-session')) return;
  const isRedirected = requestConfig
    ? new URL(requestConfig.path, document.baseURI).pathname !== new URL(address).pathname
    : ctx?.response?.raw?.redirected;
  if (!isRedirected && (requestConfig?.verb ?? ctx?.request?.method)?.toLowerCase() !== 'get') return;
  responses.unshift({ html, address });
  responses.splice(RESPONSES_MAX);
}

/** `isFirst` means that the browser has loaded the part with the page. */
export function noteSource(root: HTMLElement, isFirst: boolean): void {
  const named = root.closest(`[${SOURCE}]`)?.getAttribute(SOURCE);
  if (!named && root.hasAttribute(NOTED)) return;
  const source = named ? { address: named } : findSource(root, isFirst);
  root.setAttribute(NOTED, JSON.stringify({ ...source, address: new URL(source.address, document.baseURI).href }));
}

function findSource(root: HTMLElement, isFirst: boolean): Source {
  const response = responses.find(({ html }) => html.includes(root.dataset.phxSession!));
  if (response) return { address: response.address, headers: { 'hx-request': 'true' } };
  const frame = !isFirst && root.closest('turbo-frame[src]');
  if (frame) return { address: frame.getAttribute('src')!, headers: { 'turbo-frame': frame.id } };
  return { address: location.href, isGuess: !isFirst };
}

export const sourceOf = (root: Element) => JSON.parse(root.getAttribute(NOTED) ?? 'null') as Source | null;
