// Writes `orders` idempotently. Like a web service, it does not wait for one send before the next, and logs failures.
import kafkajs from "kafkajs";

process.on("uncaughtException", (error) => {
  console.error("program gives up:", error);
  process.exit(1);
});

const kafka = new kafkajs.Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 });
let next = Date.now() * 1000;

async function write() {
  const id = next++;
  await producer.send({ topic: "orders", messages: [{ key: String(id), value: JSON.stringify({ id }) }] });
  console.log("stored", String(id));
}

await producer.connect();
await write();
const timer = setInterval(() => write().catch((error) => console.error("not stored:", error.message)), 50);
process.on("SIGTERM", () => {
  clearInterval(timer);
  producer.disconnect().finally(() => process.exit(0));
});
