# Four subscriptions stop until they lack 1 GiB together, and then catch up.
name: Backlog of four subscriptions

topics: 1
partitionsPerTopic: 3
messageSize: 16384
payloadFile: "payload/16KiB.data"
subscriptionsPerTopic: 4
consumerPerSubscription: 1
producersPerTopic: 1
producerRate: 500
consumerBacklogSizeGB: 1
backlogDrainRatio: 0.99
warmupDurationMinutes: 0
testDurationMinutes: 1
