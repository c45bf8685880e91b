// Counts lost messages. The window publishes numbers, one after another, and subscribes to them.
// A number is lost if the cluster has confirmed it, and a later one has arrived without it.
import { $, setText } from './elements.js';

const PAUSE_MS = 200;
const ANSWER_MS = 10_000;

export async function countLost(client, token, windowId) {
  const topic = `count:${windowId}`;
  const numbers = client.join(topic, { watch: 'none' });
  const awaited = new Set();
  let received = 0;
  numbers.on('number', ({ number }) => {
    awaited.delete(number);
    received += 1;
    const lost = [...awaited].filter(earlier => earlier < number).length;
    setText($('received'), received.toLocaleString('en'));
    setText($('lost'), lost);
    $('lost').classList.toggle('some', lost > 0);
  });
  await new Promise(resolve => numbers.onState(state => state === 'joined' && resolve()));

  let bearer;
  async function publish(number) {
    bearer ??= await token();
    const response = await fetch(`v1/topics/${topic}/publish?confirm=cluster`, {
      method: 'POST',
      headers: { authorization: `Bearer ${bearer}`, 'waxwing-event': 'number' },
      body: JSON.stringify({ number }),
      signal: AbortSignal.timeout(ANSWER_MS),
    });
    if (response.status === 401) bearer = undefined;
    await response.arrayBuffer();
    return response.ok;
  }

  // This continues while the window has no socket.
  for (let number = 1; ; number += 1) {
    awaited.add(number);
    const isConfirmed = await publish(number).catch(() => false);
    if (!isConfirmed) awaited.delete(number);
    await new Promise(resolve => setTimeout(resolve, PAUSE_MS));
  }
}
