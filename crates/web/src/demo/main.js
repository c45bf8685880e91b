// The demo: connects, and shows the chat and who is online. The other scripts show the rest.
import { connect } from '../v1/waxwing.js';
import { Awaited, sendNumbers } from './count.js';
import { shareCursors } from './cursors.js';
import { $, avatar, element, setText } from './elements.js';
import { showNodes } from './nodes.js';

const BIRDS = ['Robin', 'Wren', 'Finch', 'Heron', 'Lark', 'Swift', 'Tern', 'Owl', 'Kite', 'Dove', 'Crane', 'Ibis'];
const LINES_MAX = 200;
const CLOCK = new Intl.DateTimeFormat([], { timeStyle: 'short' });

const random = count => Math.floor(Math.random() * count);
// A window keeps its name over a reload.
let user = sessionStorage.user ??= `${BIRDS[random(BIRDS.length)]} ${10 + random(90)}`;
const windowId = random(2 ** 48).toString(36);

// In production, your backend signs the tokens of its users.
async function token() {
  const response = await fetch(`demo/token?namespace=waxwing-demo&user=${encodeURIComponent(user)}`);
  if (!response.ok) throw new Error(`the node has answered ${response.status}`);
  return response.text();
}

// By this path, `waxwing dev` knows which node the window uses.
const client = connect(`/demo-window/${windowId}/socket`, { token });
const [useForNodes, useForCursors] = [showNodes(windowId), shareCursors(windowId)];
let room;
// The lines of this window's messages that have not come back, by their number.
const ownLines = new Map();
const awaited = new Awaited();
let lastNumber = 0;

// Hundreds of lines arrive together after an outage, so the log is measured once for each frame.
let isAtEnd;
function addLine(line) {
  const log = $('log');
  if (isAtEnd === undefined) {
    isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 40;
    requestAnimationFrame(() => {
      if (isAtEnd) log.scrollTop = log.scrollHeight;
      isAtEnd = undefined;
    });
  }
  $('talk').append(line);
  if ($('talk').children.length > LINES_MAX) $('talk').firstChild.remove();
}
const addNote = text => addLine(element('li', 'note', text));

function addMessage(sender, text, time, replayed) {
  const clock = CLOCK.format(time);
  const about = element('small', '', replayed ? `${clock} · from history` : clock);
  const head = element('div', '', element('b', '', sender), about, element('small', 'delivery'));
  const line = element('li', '', avatar(sender), head, element('p', '', String(text)));
  addLine(line);
  return line;
}

function showDelivery(line, state, text = state) {
  // A message can come back before its send fails.
  if (line.dataset.delivery === 'sent') return;
  line.dataset.delivery = state;
  setText(line.querySelector('.delivery'), text);
}

function showMessage({ text, window: id, number }, { sender = 'backend', time, replayed }) {
  const line = id === windowId && ownLines.get(number);
  if (!line) return addMessage(sender, text, time, replayed);
  ownLines.delete(number);
  awaited.arrive(number);
  showDelivery(line, 'sent');
}

function showPeople(people, { joined, left }) {
  for (const { key } of joined) if (key !== user) addNote(`${key} joined`);
  for (const { key } of left) if (key !== user) addNote(`${key} left`);
  $('people').replaceChildren(...people.map(({ key }) => element('li', '', avatar(key), key)));
}

function enter() {
  $('user').value = user;
  room = client.join('room', { presence: { window: windowId }, since: 50, self: true });
  room.on('chat', showMessage);
  room.onGap(() => {
    if ($('talk').children.length) addNote('Messages may be missing here');
  });
  room.onPeople(showPeople);
  useForNodes(room, user);
  useForCursors(room);
  sendNumbers(client, windowId);
}

document.forms[0].onsubmit = event => {
  event.preventDefault();
  const text = $('text').value.trim();
  if (!text) return;
  $('text').value = '';
  const [line, number] = [addMessage(user, text, new Date()), lastNumber += 1];
  isAtEnd = true;
  ownLines.set(number, line);
  showDelivery(line, 'sending');
  const sending = room.send('chat', { text, window: windowId, number });
  awaited.add(number, sending);
  sending.then(() => showDelivery(line, 'sent'), ({ code }) => {
    showDelivery(line, 'failed', code === 'outcome_unknown' ? 'failed, but may have arrived' : 'failed');
    if (ownLines.has(number)) $('text').value ||= text;
  });
};

$('user').onchange = () => {
  // Names that begin with ~ are those of guests.
  user = sessionStorage.user = $('user').value.replace(/^[~\s]+/, '').trim() || user;
  client.reset();
  // The next join brings the other lines again.
  $('talk').replaceChildren(...ownLines.values());
  enter();
};

enter();
