// Writes `orders` idempotently, one after the other. It logs a failed send, and goes on with the next order.
import { setTimeout as sleep } from "node:timers/promises";
import { Producer, stringSerializers } from "@platformatic/kafka";

process.on("uncaughtException", (error) => {
  console.error("program gives up:", error);
  process.exit(1);
});

const producer = new Producer({
  clientId: "shop",
  bootstrapBrokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  serializers: stringSerializers,
  idempotent: true,
  retries: 3,
  autocreateTopics: true,
});
let stopping = false;
process.on("SIGTERM", () => (stopping = true));
for (let id = Date.now() * 1000; !stopping; id++) {
  try {
    await producer.send({ messages: [{ topic: "orders", key: String(id), value: JSON.stringify({ id }) }] });
    console.log("stored", String(id));
  } catch (error) {
    console.error("not stored:", error.message);
  }
  await sleep(50);
}
await producer.close();
