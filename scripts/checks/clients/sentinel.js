// Sentinel clients for sentinel.py. Each publishes the time, and prints the times that it receives.
//
//     sentinel.js MASTER PASSWORD HOST:PORT...
'use strict'
const { createSentinel } = require('redis')
const { address } = require('./check.js')

const [name, password, ...addresses] = process.argv.slice(2)
const sentinels = addresses.map(address)
// All clients report errors while their node is down.
const quiet = (client) => client.on('error', () => {})

function publishTimes(publisher, channel) {
  setInterval(() => publisher.publish(channel, String(Date.now())).catch(() => {}), 50)
}

function withIoredis(module) {
  const Redis = require(module)
  const options = { name, password, sentinelPassword: password, failoverDetector: true }
  const open = () =>
    quiet(new Redis({ ...options, sentinels: [...sentinels], sentinelCommandTimeout: 1000 }))
  open()
    .on('message', (channel, time) => console.log(channel, time))
    .subscribe(module)
  publishTimes(open(), module)
}

async function withNodeRedis() {
  const options = { password, pingInterval: 500, socket: { socketTimeout: 2000 } }
  const client = createSentinel({
    name,
    sentinelRootNodes: sentinels,
    nodeClientOptions: { password },
    sentinelClientOptions: options,
  })
  await quiet(client).connect()
  await client.subscribe('node-redis', (time) => console.log('node-redis', time))
  publishTimes(client, 'node-redis')
}

withIoredis('ioredis')
withIoredis('ioredis5')
withNodeRedis()
