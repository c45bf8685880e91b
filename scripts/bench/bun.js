// Rooms of Phoenix Channels on the WebSocket server of Bun, without a cluster, tokens or limits.
//
//     bun bun.js PORT
/* global Bun, Response, process */
const OK = { status: 'ok', response: {} }

function message(socket, frame) {
  const [joinRef, ref, topic, event, payload] = JSON.parse(frame)
  if (event === 'phx_join') {
    socket.subscribe(topic)
  } else {
    socket.publish(topic, JSON.stringify([null, null, topic, event, payload]))
  }
  socket.send(JSON.stringify([joinRef, ref, topic, 'phx_reply', OK]))
}

function fetch(request, server) {
  if (!server.upgrade(request)) return new Response('request a WebSocket', { status: 400 })
}

Bun.serve({ hostname: '127.0.0.1', port: Number(process.argv[2]), fetch, websocket: { message } })
