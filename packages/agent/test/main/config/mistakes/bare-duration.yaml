retry_interval: 30
