# A driver of the OpenMessaging Benchmark: simctl run examples/workloads/steady.yaml --driver THIS_FILE
name: Large batches, two replicas in sync
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver

replicationFactor: 3
topicConfig: |
  min.insync.replicas=2
commonConfig: |
  request.timeout.ms=60000
producerConfig: |
  acks=all
  linger.ms=10
  batch.size=262144
consumerConfig: |
  max.partition.fetch.bytes=4194304
