# A task that is gone never returns under the same name, so don't list it for a day.
tombstone_timeout: 10m
reconnect_timeout: 10m
