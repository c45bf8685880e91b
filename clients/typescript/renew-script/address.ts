// Gets the address of a stream with a new token: it loads the page again, with cookies. So the view
// that has rendered the stream decides whether the user keeps it.
//
// Invariant: a stream continues only with the same topics, user and namespace.

const PAUSE_MS = 1000;
const PAUSE_MS_MAX = 30_000;
const REQUEST_MS = 20_000;
/** Statuses below 500 that say nothing about the user's rights. */
const TRY_LATER = [408, 425, 429];

const script = document.currentScript as HTMLScriptElement | null;
if (!script) throw new Error('waxwing: load renew.js without type="module"');
const { src, dataset } = script;
const STREAMS = new URL('events?', src).href;

const tokenOf = (stream: URL): string => stream.searchParams.get('access_token') ?? '';

/** The address, if it is that of a stream on the nodes that have served this script. */
export function streamOf(address: string): URL | undefined {
  if (!address.includes('/v1/events?')) return undefined;
  try {
    const url = new URL(address, document.baseURI);
    return url.href.startsWith(STREAMS) && tokenOf(url) ? url : undefined;
  } catch {
    return undefined;
  }
}

function identityOf(stream: URL): string {
  const claims = (tokenOf(stream).split('.')[1] ?? '').replace(/-/g, '+').replace(/_/g, '/');
  try {
    const { sub, namespace } = JSON.parse(atob(claims)) as Record<string, unknown>;
    return JSON.stringify([sub, namespace, stream.searchParams.getAll('topic')]);
  } catch {
    // A key has no claims.
    return stream.href;
  }
}

/** Tries until the backend answers. Returns nothing if the user no longer gets the stream. */
export async function renew(stream: URL, isWanted: () => boolean): Promise<URL | undefined> {
  for (let pause = PAUSE_MS; isWanted(); pause = Math.min(2 * pause, PAUSE_MS_MAX)) {
    const page = dataset.page ?? location.href;
    try {
      const found = (await streamsIn(page)).find((it) => identityOf(it) === identityOf(stream));
      if (!found) {
        console.warn(`waxwing: a stream stops, because ${page} does not have it for this user`);
        break;
      }
      if (tokenOf(found) === tokenOf(stream)) throw new Error('it has the old one; is it cached?');
      // The `since` of the new page would skip messages that this page lacks.
      const next = new URL(stream);
      next.searchParams.set('access_token', tokenOf(found));
      return next;
    } catch (error) {
      console.warn(`waxwing: no new token from ${page}, still trying:`, error);
      await new Promise((resolve) => setTimeout(resolve, pause * (1 + Math.random() / 4)));
    }
  }
  return undefined;
}

/** A redirect, as to a login, has no streams. */
async function streamsIn(page: string): Promise<URL[]> {
  const response = await fetch(page, {
    headers: { accept: 'text/html' },
    redirect: 'manual',
    cache: 'no-store',
    signal: AbortSignal.timeout(REQUEST_MS),
  });
  const { status } = response;
  if (status >= 500 || TRY_LATER.includes(status)) throw new Error(`the status is ${status}`);
  const html = new DOMParser().parseFromString(await response.text(), 'text/html');
  // Other users may have written links and images. Datastar has the address in quotes.
  return Array.from(html.querySelectorAll(':not(a, img)'))
    .flatMap((element) => Array.from(element.attributes))
    .flatMap(({ value }) => [value, ...value.split(/['"`]/)])
    .flatMap((text) => streamOf(text) ?? []);
}
