// Counts lost messages: those that this window sends through its socket, and that do not come back.
// They are its chat messages, and numbers that it sends all the time.
import { $, setText } from './elements.js';

const PAUSE_MS = 200;
// Longer than the window needs to replace a frozen node.
const RETURN_MS = 60_000;

const lost = new Set();

function showLost() {
  setText($('lost'), lost.size);
  $('lost').classList.toggle('some', lost.size > 0);
}

// The numbered messages of one topic that have not come back. Such a message is lost if its send has
// failed, if a later one has come back, or a minute after a node has confirmed it.
export class Awaited {
  #messages = new Map();

  add(number, sending) {
    const message = {};
    this.#messages.set(number, message);
    const lose = () => {
      if (this.#messages.has(number)) lost.add(message);
      showLost();
    };
    sending.then(() => setTimeout(lose, RETURN_MS), lose);
  }

  arrive(number) {
    lost.delete(this.#messages.get(number));
    this.#messages.delete(number);
    for (const [earlier, message] of this.#messages) if (earlier < number) lost.add(message);
    showLost();
  }

  // The window leaves the topic, so it can't learn what becomes of the rest.
  forget() {
    this.#messages.clear();
  }
}

let [sent, received] = [0, 0];

// Sends numbers until the room is left, also while the window has no socket.
export function sendNumbers(client, windowId) {
  const numbers = client.join(`count:${windowId}`, { watch: 'none', self: true });
  const awaited = new Awaited();
  numbers.on('number', ({ number }) => {
    awaited.arrive(number);
    received += 1;
    setText($('received'), received.toLocaleString('en'));
  });

  function send() {
    sent += 1;
    awaited.add(sent, numbers.send('number', { number: sent }));
  }
  let timer;
  numbers.onState(state => {
    if (state === 'joined') timer ??= setInterval(send, PAUSE_MS);
    if (state !== 'left') return;
    clearInterval(timer);
    awaited.forget();
  });
}
