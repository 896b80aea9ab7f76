retry_join: [seeds]
keyring_file: /etc/keyring/keyring.json
leave_on_terminate: true
tags:
  role: agent
  version: v1

# A pod that is gone never returns under the same name, so don't list it for a day.
tombstone_timeout: 10m
reconnect_timeout: 10m
