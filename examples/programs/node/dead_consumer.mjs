// Counts `orders` as the group `billing`, and prints the count every second.
//
// Mistake: after an error that KafkaJS does not retry, the consumer stops for good, and the process lives on.
import kafkajs from "kafkajs";

const brokers = (process.env.KAFKA_BOOTSTRAP_SERVERS ?? "").split(",");
const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.ERROR });
const consumer = kafka.consumer({
  groupId: "billing",
  sessionTimeout: 6000,
  heartbeatInterval: 1000,
  maxWaitTimeInMs: 500,
});

if (process.argv.includes("--fixed")) {
  consumer.on(consumer.events.CRASH, () => process.exit(1));
}

let count = 0;
setInterval(() => console.log(`${count} orders`), 1000);
await consumer.connect();
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({ eachMessage: async () => void count++ });
