#!/usr/bin/env node
// Socket.IO server for `cargo xtask bench compare`. Other processes publish to its clients through
// Redis.
//
//     socketio_load.js PORT REDIS_PORT
//     socketio_load.js --version
'use strict'
const http = require('node:http')
const { Server } = require('socket.io')
const { createAdapter } = require('@socket.io/redis-adapter')
const Redis = require('ioredis')

async function serve(port, redisPort) {
  const clients = [0, 1].map(() => new Redis({ host: '127.0.0.1', port: redisPort }))
  await Promise.all(clients.map((client) => client.ping()))
  const server = http.createServer((_, response) => response.end())
  // The load answers no pings.
  const io = new Server(server, { adapter: createAdapter(...clients), transports: ['websocket'], pingInterval: 600_000 })
  const members = new Map()
  io.on('connection', (socket) => {
    socket.join(socket.handshake.query.room)
    socket.on('enter', (room) => {
      const others = members.get(room) ?? []
      members.set(room, others)
      others.push(`~member${socket.id}`)
      socket.join(room)
      socket.emit('members', others)
      socket.to(room).emit('entered', `~member${socket.id}`)
    })
    socket.emit('ready')
  })
  server.listen(port, '127.0.0.1')
}

const [port, redisPort] = process.argv.slice(2)
if (port === '--version') {
  console.log(`Socket.IO ${require('socket.io/package.json').version}, Node ${process.version}`)
} else {
  serve(Number(port), Number(redisPort))
}
// This process ends with the one that started it.
process.stdin.on('end', () => process.exit()).resume()
