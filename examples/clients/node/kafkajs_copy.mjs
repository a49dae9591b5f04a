// At least once: the offsets of a batch are committed when its handler has returned, and an error repeats the batch.
// Its transactions are not used: they carry no generation of the group, so a former owner of a partition could commit.
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from 'kafkajs'

const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') })
const stopped = new Promise(resolve => process.once('SIGTERM', resolve))

async function copy() {
  const consumer = kafka.consumer({ groupId: 'billing' })
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  // The consumer starts again by itself only after an error that it calls retriable.
  const crashed = new Promise(resolve =>
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || resolve(payload.error)))
  try {
    await producer.connect()
    await consumer.connect()
    await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
    await consumer.run({
      eachBatch: ({ batch }) =>
        producer.send({ topic: 'invoices', messages: batch.messages.map(({ key, value }) => ({ key, value })) }),
    })
    await Promise.race([stopped, crashed.then(error => Promise.reject(error))])
  } finally {
    await consumer.disconnect()
    await producer.disconnect()
  }
}

do {
  await copy().catch(error => console.error('new clients after:', error))
} while (await Promise.race([stopped, sleep(1000)]) !== 'SIGTERM')
process.exit()
