// Gives the focus back to an element that a patch has moved or replaced. LiveView does so only for text.
import { on } from './page.js';

export function startFocus(): void {
  on('patching', (container, atEnd) => {
    const focused = document.activeElement;
    if (!(focused instanceof HTMLElement) || !container.contains(focused)) return;
    const { id } = focused;
    atEnd(() => {
      if (document.activeElement !== document.body) return;
      const element = focused.isConnected ? focused : document.getElementById(id);
      window.liveSocket?.silenceEvents(() => element?.focus({ preventScroll: true }));
    });
  });
}
