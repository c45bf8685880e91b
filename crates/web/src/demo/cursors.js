// Shares cursors. A position is a fraction of an area, such as a card, so it fits every layout.
import { $, colored, fromTemplate } from './elements.js';

// A connection may send 100 events per second.
const PAUSE_MS = 40;

// Returns a function that takes the room, and the next one after a change of the name.
export function shareCursors(windowId) {
  let room, latest, timer;
  function send(position) {
    latest = position;
    timer ??= setTimeout(() => {
      timer = undefined;
      if (room.state === 'joined') room.send('cursor', { ...latest, window: windowId }).catch(() => {});
    }, PAUSE_MS);
  }
  function point(target, left, top) {
    const area = target.closest('[data-area]') ?? document.body;
    const box = area.getBoundingClientRect();
    send({ area: area.id, x: (left - box.left) / box.width, y: (top - box.top) / box.height });
  }
  for (const name of ['pointermove', 'pointerdown']) {
    document.body.addEventListener(name, ({ target, clientX, clientY }) => point(target, clientX, clientY));
  }
  // With a keyboard, the cursor follows the focus.
  addEventListener('keyup', ({ key, target }) => {
    const { left, top, width, height } = target.getBoundingClientRect();
    if (key === 'Tab') point(target, left + width / 2, top + height / 2);
  });

  const cursors = new Map();
  function place({ shape, area, x, y }) {
    const box = (area && $(area) || document.body).getBoundingClientRect();
    shape.style.translate = `${box.left + x * box.width}px ${box.top + y * box.height}px`;
  }
  function showCursor({ window: id, area, x, y }, { sender = '' }) {
    if (id === windowId) return;
    const shape = cursors.get(id)?.shape ?? colored(fromTemplate('cursor'), sender);
    shape.lastChild.textContent = sender;
    cursors.set(id, { shape, area, x, y });
    place(cursors.get(id));
    if (!shape.isConnected) $('cursors').append(shape);
  }
  function removeAbsent(people) {
    const online = people.flatMap(({ presences }) => presences.map(({ meta }) => meta.window));
    for (const [id, { shape }] of cursors) {
      if (!online.includes(id) && cursors.delete(id)) shape.remove();
    }
  }
  const placeAll = () => cursors.forEach(place);
  for (const name of ['scroll', 'resize']) addEventListener(name, placeAll);
  new ResizeObserver(placeAll).observe($('cluster'));

  return joined => {
    room = joined;
    room.on('cursor', showCursor);
    room.onPeople(removeAbsent);
  };
}
