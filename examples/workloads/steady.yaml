# A workload of the OpenMessaging Benchmark: simctl run examples/workloads/steady.yaml
name: Two topics / two subscriptions

topics: 2
partitionsPerTopic: 4
keyDistributor: KEY_ROUND_ROBIN
messageSize: 1024
useRandomizedPayloads: true
randomBytesRatio: 0.5
randomizedPayloadPoolSize: 1000
subscriptionsPerTopic: 2
consumerPerSubscription: 2
producersPerTopic: 1
producerRate: 500
consumerBacklogSizeGB: 0
testDurationMinutes: 1
