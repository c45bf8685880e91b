import { platform } from './platform.js';
import { within } from './time.js';

/** A call of a storage that takes longer has failed. */
export const STORAGE_MS = 3000;

/**
 * Keeps texts while the application is closed. `localStorage`, `sessionStorage` and React Native's
 * `AsyncStorage` have these methods.
 */
export interface AppStorage {
  getItem(key: string): string | null | undefined | Promise<string | null | undefined>;
  setItem(key: string, value: string): unknown;
}

/** The `sessionStorage` of the page. `undefined` outside browsers, and if the browser forbids it. */
export function pageStorage(): AppStorage | undefined {
  try {
    return platform.sessionStorage ?? undefined;
  } catch {
    return undefined;
  }
}

/** A storage that ends with the page. */
export function memoryStorage(): AppStorage {
  const texts = new Map<string, string>();
  return {
    getItem: (key) => texts.get(key),
    setItem: (key, value) => texts.set(key, value),
  };
}

/** How many clients this page has started. Each of them needs a secret of its own. */
let clients = 0;

/** The secret that identifies a client after a reload. In a new page, it is a random one. */
export async function storedTab(storage: AppStorage, name = 'tab'): Promise<string> {
  const key = `waxwing:${name}:${clients}`;
  clients += 1;
  try {
    const tab = (await within(STORAGE_MS, storage.getItem(key))) || randomText();
    if (storage === pageStorage() && platform.addEventListener) {
      // A new window gets a copy of `sessionStorage`, so the secret is there only between two pages.
      const take = () => void storage.setItem(key, '');
      take();
      platform.addEventListener('pageshow', take);
      platform.addEventListener('pagehide', () => void storage.setItem(key, tab));
    } else {
      await within(STORAGE_MS, storage.setItem(key, tab));
    }
    return tab;
  } catch {
    // The page works without a storage, but others see a leave and a join when it is reloaded.
    return randomText();
  }
}

/** 32 random characters. React Native has no `crypto`. */
export function randomText(): string {
  const bytes = new Uint8Array(16);
  if (platform.crypto) platform.crypto.getRandomValues(bytes);
  else bytes.forEach((_, at) => (bytes[at] = Math.floor(Math.random() * 256)));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
