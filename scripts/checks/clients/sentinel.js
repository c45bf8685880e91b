// Clients for sentinel.py, whose header describes the arguments and the output.
'use strict'
const { createSentinel } = require('redis')
const { address } = require('./check.js')

const [name, password, ...addresses] = process.argv.slice(2)
// All clients report errors while their node is down.
const quiet = (client) => client.on('error', () => {})

function ioredis(module, sentinels) {
  const Redis = require(module)
  const options = { name, password, sentinelPassword: password, failoverDetector: true }
  return quiet(new Redis({ ...options, sentinels, sentinelCommandTimeout: 1000 }))
}

async function nodeRedis(_, sentinels) {
  const client = createSentinel({
    name,
    sentinelRootNodes: sentinels,
    nodeClientOptions: { password },
    sentinelClientOptions: { password, pingInterval: 500, socket: { socketTimeout: 2000 } },
  })
  await quiet(client).connect()
  return client
}

async function run(client, open) {
  const publisher = await open(client, addresses.map(address))
  const subscriber = await open(client, addresses.map(address).reverse())
  const report = (time) => console.log(client, 'received', time)
  if (open === nodeRedis) await subscriber.subscribe(client, report)
  else await subscriber.on('message', (_, time) => report(time)).subscribe(client)
  setInterval(() => {
    const time = String(Date.now())
    publisher.publish(client, time).then(
      () => console.log(client, 'accepted', time),
      (error) => console.log(client, 'failed', error.message),
    )
  }, 100)
}

run('ioredis', ioredis)
run('ioredis5', ioredis)
run('node-redis', nodeRedis).catch((error) => console.log('node-redis failed', error.message))
