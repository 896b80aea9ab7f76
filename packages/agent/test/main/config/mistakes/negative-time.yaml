reconnect_timeout: -1h
