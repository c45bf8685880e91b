// Sends the signed calls of a node to a handler.
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { liveHandler } from 'waxwing-client';
import { VECTORS } from '../nodes.mjs';

process.env.WAXWING_APP = VECTORS.value;

export function signed(call) {
  const [body, at] = [JSON.stringify(call), Math.floor(Date.now() / 1000)];
  const key = Buffer.from(VECTORS.means.handler_secret.replace('whsec_', ''), 'base64');
  const signature = createHmac('sha256', key).update(`1.${at}.${body}`).digest('base64');
  const headers = {
    'content-type': 'application/json',
    'webhook-id': '1',
    'webhook-timestamp': `${at}`,
    'webhook-signature': `v1,${signature}`,
  };
  return { method: 'POST', headers, body };
}

export async function answerOf(call, ...parts) {
  const request = new Request('http://127.0.0.1/', signed(call));
  return (await liveHandler(...parts)(request, { params: {} })).json();
}

export async function serve(t, listener) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}/`;
}
