// Reads `orders` as the group `billing`, which commits each second. It ends if the stream fails.
import { Consumer } from "@platformatic/kafka";

process.on("uncaughtException", (error) => {
  console.error("program gives up:", error);
  process.exit(1);
});

const consumer = new Consumer({
  clientId: "billing",
  groupId: "billing",
  bootstrapBrokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  sessionTimeout: 8000,
  rebalanceTimeout: 10000,
  heartbeatInterval: 1000,
  maxWaitTime: 500,
  retries: 10,
  retryDelay: 500,
  autocreateTopics: true,
});
const stream = await consumer.consume({ topics: ["orders"], mode: "committed", fallbackMode: "earliest", autocommit: 1000 });
process.on("SIGTERM", () => consumer.close(true).finally(() => process.exit(0)));
stream.on("data", ({ partition, offset }) => console.log(`done ${partition}@${offset}`));
