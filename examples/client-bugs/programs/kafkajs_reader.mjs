// Reads `orders` as the group `billing`. It ends if the client stops the consumer for good.
import kafkajs from "kafkajs";

function giveUp(error) {
  console.error("program gives up:", error);
  process.exit(1);
}
process.on("uncaughtException", giveUp);

const kafka = new kafkajs.Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const consumer = kafka.consumer({ groupId: "billing", sessionTimeout: 8000, heartbeatInterval: 1000, maxWaitTimeInMs: 500 });
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || giveUp(payload.error));
process.on("SIGTERM", () => consumer.disconnect().finally(() => process.exit(0)));
await consumer.connect();
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({ eachMessage: async ({ partition, message }) => console.log(`done ${partition}@${message.offset}`) });
