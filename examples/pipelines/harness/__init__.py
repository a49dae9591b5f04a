"""What all pipelines share: installation, processes, the brokers, the input and the checks."""
