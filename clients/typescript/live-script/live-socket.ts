// LiveView's client, with one connection for each namespace of the page's parts.
import type { Channel } from 'phoenix';
import { LiveSocket, type LiveSocketOptions } from 'phoenix_live_view';
import { claimsOf } from '../src/browser/claims.js';
import { parseJson } from '../src/json.js';
import { openLink } from './address.js';
import { isSameSelect } from './fields.js';
import { holds } from './held.js';
import { navigate } from './navigate.js';
import { ROOT, type View } from './page.js';
import { PageSocket } from './socket.js';
import { holdsChange, isText } from './typing.js';
import { adaptView } from './views.js';

type Kind = 'push' | 'replace';

export class PageLiveSocket extends LiveSocket {
  /** scripts/bundle.mjs makes each patch call these. */
  readonly holds = holds;
  readonly isSameSelect = isSameSelect;
  /** scripts/bundle.mjs makes LiveView read commands with this. */
  readonly parseJson = parseJson;
  /** The secret that identifies the page after a reload. */
  tab = '';
  /** The first one is `socket`. */
  private readonly sockets = new Map<string, PageSocket>();

  constructor(
    private readonly address: string,
    private readonly options: LiveSocketOptions,
  ) {
    super(address, PageSocket, options);
  }

  /**
   * LiveView reloads after a close with the code 1000, and if a connection ends during a patch
   * link. That would lose the state, and the page too if the backend is away. Parts join again.
   */
  override reloadWithJitter(): void {}

  /** LiveView would end all parts before a download too. `pagehide` tells when the page has gone. */
  override unload(): void {}

  override newRootView(element: Element): ReturnType<LiveSocket['newRootView']> {
    const view = super.newRootView(element);
    if (element.matches(ROOT)) adaptView(view as unknown as View);
    return view;
  }

  /** history.ts handles the back button. */
  override isNewLocation(): boolean {
    return false;
  }

  override pushHistoryPatch(_event: Event, href: string, kind: Kind, link: Element | null): void {
    openLink(href, kind, link);
  }

  override historyRedirect(_event: Event, href: string, kind: Kind, _flash: unknown, link?: Element | null) {
    navigate(href, kind === 'replace', link ?? null);
  }

  override debounce(element: Element, event: Event, type: string, callback: () => void): void {
    if (['input', 'change'].includes(type) && holdsChange(element)) return;
    super.debounce(element, event, type, callback);
  }

  /** A submit calls this. The blur ends a debounce, and the user then types on. */
  override blurActiveElement(): void {
    const focused = document.activeElement;
    super.blurActiveElement();
    if (isText(focused)) focused.focus({ preventScroll: true });
  }

  /** The user may have moved to another field since the submit. */
  override restorePreviouslyActiveFocus(): void {
    if (document.activeElement === document.body) super.restorePreviouslyActiveFocus();
  }

  override channel(topic: string, params: object): Channel {
    const root = document.getElementById(topic.slice('lv:'.length));
    const token = root?.dataset.phxSession;
    // LiveView also creates a channel for the body, and never joins it.
    if (!token) return this.socket.channel(topic, params);
    return this.socketOf(token).part(root, token, params);
  }

  override connect(): void {
    super.connect();
    this.connectParts();
  }

  /** Opens the connections that have parts. */
  connectParts(): void {
    for (const socket of this.sockets.values()) socket.connectParts();
  }

  override disconnect(callback?: () => void): void {
    for (const socket of this.sockets.values()) if (socket !== this.socket) socket.disconnect();
    super.disconnect(callback);
  }

  override isConnected(): boolean {
    const main = this.main as { channel: { socket: PageSocket } } | null;
    return (main?.channel.socket ?? this.socket).isConnected();
  }

  private socketOf(token: string): PageSocket {
    const { iss, namespace } = claimsOf(token);
    const { sockets } = this;
    const key = JSON.stringify([iss, namespace]);
    let socket = sockets.get(key);
    if (!socket) {
      socket = sockets.size === 0 ? (this.socket as PageSocket) : new PageSocket(this.address, this.options);
      // Two keys can name one namespace, and their connections must not share a session.
      socket.tab = `${this.tab}${sockets.size || ''}`;
      sockets.set(key, socket);
    }
    return socket;
  }
}
