// A line between pages and a server, which a test makes slow, long or dead. It reads no faster than
// it delivers, so the rest waits in the buffers of the server and of its proxies.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';

const PACKET = 1460;

/**
 * Set `bytesPerSecond` (for each direction) and `roundTripMs` at any time. `kill` silences the open
 * connections. `bytes` counts what has gone `down` to the pages, and `up`.
 */
export async function startLine(address) {
  const [host, port] = address.split(':');
  const [sockets, dead, freeAt] = [new Set(), new WeakSet(), { down: 0, up: 0 }];
  async function carry(from, to, direction) {
    let delivered = Promise.resolve();
    const later = (action) => {
      delivered = Promise.all([delivered, sleep(line.roundTripMs / 2)]).then(() => dead.has(from) || action());
    };
    for await (const chunk of from) {
      const size = line.bytesPerSecond === Infinity ? chunk.length : PACKET;
      for (let at = 0; at < chunk.length && !dead.has(from); at += size) {
        const packet = chunk.subarray(at, at + size);
        // A timer that is a little late costs no capacity.
        freeAt[direction] = Math.max(freeAt[direction], performance.now() - 50) + (1000 * packet.length) / line.bytesPerSecond;
        if (freeAt[direction] > performance.now()) await sleep(freeAt[direction] - performance.now());
        line.bytes[direction] += packet.length;
        later(() => to.write(packet));
      }
    }
    later(() => to.end());
  }
  const server = createServer({ noDelay: true }, (page) => {
    const other = connect({ host, port: Number(port), noDelay: true });
    for (const socket of [page, other]) sockets.add(socket.on('error', () => {}));
    carry(other, page, 'down').catch(() => dead.has(page) || page.destroy());
    carry(page, other, 'up').catch(() => dead.has(page) || other.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const line = {
    address: `127.0.0.1:${server.address().port}`,
    bytesPerSecond: Infinity,
    roundTripMs: 0,
    bytes: { down: 0, up: 0 },
    kill: () => sockets.forEach((socket) => dead.add(socket)),
    stop() {
      server.close();
      sockets.forEach((socket) => socket.destroy());
    },
  };
  return line;
}
