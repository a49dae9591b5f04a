"""Windows of event time in Flink SQL, exactly once."""
