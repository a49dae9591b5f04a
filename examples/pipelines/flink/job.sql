-- The number and the value of the orders of each region in each minute.
CREATE TABLE orders (
    region STRING,
    cents BIGINT,
    placed_ms BIGINT,
    placed AS TO_TIMESTAMP_LTZ(placed_ms, 3),
    WATERMARK FOR placed AS placed - INTERVAL '1' SECOND
) WITH (
    'connector' = 'kafka',
    'topic' = 'orders',
    'properties.bootstrap.servers' = '{{bootstrap}}',
    'properties.group.id' = 'flink',
    'scan.startup.mode' = 'earliest-offset',
    'format' = 'json'
);

CREATE TABLE totals (minute_ms BIGINT, region STRING, orders BIGINT, cents BIGINT) WITH (
    'connector' = 'kafka',
    'topic' = 'totals',
    'properties.bootstrap.servers' = '{{bootstrap}}',
    'sink.delivery-guarantee' = 'exactly-once',
    'sink.transactional-id-prefix' = 'flink',
    -- Flink's default of an hour is above the brokers' transaction.max.timeout.ms.
    'properties.transaction.timeout.ms' = '600000',
    'key.format' = 'json',
    'key.fields' = 'minute_ms;region',
    'value.format' = 'json'
);

INSERT INTO totals
SELECT UNIX_TIMESTAMP(DATE_FORMAT(window_start, 'yyyy-MM-dd HH:mm:ss')) * 1000, region, COUNT(*), SUM(cents)
FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(placed), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end, region;
